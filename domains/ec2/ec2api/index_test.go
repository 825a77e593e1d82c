package ec2api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAffectsHosts_Volumes(t *testing.T) {
	unused := &Volume{}
	attached := &Volume{Used: true, Attachment: &VolumeAttachment{Instance: "i-1"}}
	assert.False(t, AffectsHosts(nil, nil, unused), "created without an attachment")
	assert.True(t, AffectsHosts(nil, nil, attached), "created with its instance")
	assert.True(t, AffectsHosts(nil, unused, attached), "attached later")
	assert.True(t, AffectsHosts(nil, unused, &Volume{Deleting: true}), "marked for deletion")
	assert.True(t, AffectsHosts(nil, unused, nil), "deleted")
}
