package kvstore

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzStampCompact(f *testing.F) {
	for _, seed := range []string{
		`{}`, `null`, `[1]`, `{"z":1,"version":9,"a":{"version":2,"b":[1,{"c":","}]}}`, `{"b":"\\","a":"\",}<"}`,
		`{"a":1,"a":2}`, `{"a\"b":1}`, `{"<":1}`, `{"é":1}`, `{"a":1,"a b":2,"":3}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		compact, err := json.Marshal(json.RawMessage(text))
		if err != nil {
			return
		}
		want, _ := (&Codec{version: 3}).stamped(compact)
		if got := stampCompact(compact, 3); got != nil {
			require.Equal(t, string(want), string(got))
		}
	})
}

func TestStampCompact_SortsMembers(t *testing.T) {
	require.Equal(t, `{"a":[1,2],"version":3,"z":"},"}`, string(stampCompact([]byte(`{"z":"},","a":[1,2]}`), 3)))
}

func TestOwnEncodings_KeepsRecentOnes(t *testing.T) {
	var own ownEncodings
	value := func(i int) []byte { return []byte(strconv.Itoa(i)) }
	for i := range 3 * maxOwnEncodings {
		own.add(value(i))
		require.True(t, own.has(value(max(0, i-maxOwnEncodings))), "after %d", i)
	}
	require.False(t, own.has(value(0)), "the memory is bounded")
}
