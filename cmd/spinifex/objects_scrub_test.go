package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/objects"
)

func TestMissingSince(t *testing.T) {
	start := time.Now()
	later := start.Add(time.Minute)
	failure := []string{"timeout"}
	for name, test := range map[string]struct {
		inventory objects.Inventory
		missing   int64
		complete  bool
	}{
		"intact":            {objects.Inventory{Taken: later}, 0, true},
		"missing":           {objects.Inventory{Taken: later, Missing: 2}, 2, true},
		"never taken":       {objects.Inventory{}, 0, false},
		"stale":             {objects.Inventory{Taken: start.Add(-time.Minute), Missing: 2}, 0, false},
		"not all compared":  {objects.Inventory{Taken: later, Missing: 1, Errors: failure}, 1, false},
		"copies not listed": {objects.Inventory{Taken: later, Errors: failure, CountErrors: failure}, 0, true},
	} {
		missing, complete := missingSince(&test.inventory, false, start)
		assert.Equal(t, test.missing, missing, name)
		assert.Equal(t, test.complete, complete, name)
	}

	missing, _ := missingSince(&objects.Inventory{Taken: start.Add(-time.Second), Missing: 2}, true, start)
	assert.EqualValues(t, 2, missing, "fresh, from a node whose clock is behind")
}
