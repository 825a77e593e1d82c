package supervisor

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestKeepsUp_ReplicaAheadOfItsUpstream(t *testing.T) {
	const position = "0/70FEE48"
	assert.True(t, observation{streaming: true, position: position}.keepsUp(position), "the upstream is idle")
	assert.True(t, observation{ahead: true, position: position}.keepsUp("0/7000000"), "it is still replaying")
	assert.False(t, observation{streaming: true, ahead: true, position: position}.keepsUp(position))
	assert.False(t, observation{position: position}.keepsUp(position))
}
