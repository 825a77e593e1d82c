package invoke

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestCombineRuntime(t *testing.T) {
	modified := time.Now()
	ready := nodeRuntimes{"r": {Ready: true}}
	failed := nodeRuntimes{"r": {Failure: "no mirror", Demand: modified}}
	failedEarlier := nodeRuntimes{"r": {Failure: "no mirror", Demand: modified.Add(-time.Second)}}
	type nodes = map[string]nodeRuntimes
	for name, c := range map[string]struct {
		nodes         nodes
		ready, failed bool
	}{
		"no node":               {ready: true},
		"an older node":         {nodes: nodes{"a": failed, "b": nil}, ready: true},
		"one has it":            {nodes: nodes{"a": failed, "b": ready, "c": {}}, ready: true},
		"one still builds":      {nodes: nodes{"a": failed, "b": {}}},
		"failure before change": {nodes: nodes{"a": failedEarlier}},
		"all have failed":       {nodes: nodes{"a": failed, "b": failed}, failed: true},
	} {
		state := combineRuntime(c.nodes, "r", modified)
		assert.Equal(t, c.ready, state.Ready, name)
		assert.Equal(t, c.failed, state.Failure != "", name)
	}
}

func TestCandidates_PreferNodeWithRuntime(t *testing.T) {
	members := []*member{
		{name: "origin", heard: time.Now(), runtimes: nodeRuntimes{}},
		{name: "other", heard: time.Now(), runtimes: nodeRuntimes{"built": {Ready: true}}},
	}
	for runtime, want := range map[string]string{"built": "other", "missing": "origin", "": "origin"} {
		list := new(router).candidates(members, &job{Origin: "origin", Runtime: runtime})
		assert.Equal(t, want, list[0].name, runtime)
	}
}
