package replicated

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPlacement_KeepsCopiesInDifferentZones(t *testing.T) {
	store := Store{
		{name: "a1", Zone: "a", local: true},
		{name: "a2", Zone: "a"},
		{name: "b1", Zone: "b"},
		{name: "b2", Zone: "b"},
	}
	seconds := map[string]bool{}
	for i := range 100 {
		key := fmt.Sprint("test/", i)
		order := store.placement(key, nil, nil)
		require.Equal(t, "a1", order[0].name)
		seconds[order[1].name] = true
		require.Equal(t, "a", store.placement(key, nil, []string{"b1"})[0].Zone)
		require.Equal(t, "b", store.placement(key, nil, []string{"a2"})[0].Zone)
	}
	assert.Equal(t, map[string]bool{"b1": true, "b2": true}, seconds)

	store[2].putFailed.note(errSilent)
	store[3].putFailed.note(errSilent)
	assert.Equal(t, "a2", store.placement("test/1", nil, nil)[1].name, "the same zone is better than a failed node")
}
