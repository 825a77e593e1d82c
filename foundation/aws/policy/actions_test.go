package policy

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestActionSet_AgreesWithGlobs(t *testing.T) {
	patterns := rapid.SliceOfN(rapid.StringMatching(`(a|a-b|a2|ab):[ab*?]{1,3}`), 1, 8)
	actions := rapid.StringMatching(`(a|a-b|a2|ab):?[ab*:]{0,3}`)
	rapid.Check(t, func(t *rapid.T) {
		texts := patterns.Draw(t, "patterns")
		set, err := newActionSet(false, texts)
		require.NoError(t, err)
		for _, action := range rapid.SliceOfN(actions, 20, 20).Draw(t, "actions") {
			want := false
			for _, text := range texts {
				compiled, err := compilePattern(text, false, true, false)
				require.NoError(t, err)
				want = want || compiled.glob.match(action)
			}
			require.Equal(t, want, set.lists(action), action)
		}
	})
}
