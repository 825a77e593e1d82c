package natskv

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAtLeast(t *testing.T) {
	for version, want := range map[string]bool{
		"2.14.4": true, "2.14.10": true, "2.15.3": true, "3.0.0": true, "v2.15.0-RC.1": true,
		"2.14.3": false, "2.9.10": false, "1.99.99": false, "": false, "what": false,
	} {
		assert.Equal(t, want, atLeast(version, MinServerVersion), version)
	}
}
