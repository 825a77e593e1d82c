package vpcd

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func TestAddBlockDevices(t *testing.T) {
	stored := map[string]json.RawMessage{}
	for id, attachment := range map[string]string{
		"vol-1": `{"instance":"i-1","device":"/dev/xvda","root":true}`,
		"vol-2": `{"instance":"i-1","device":"xvdg"}`,
		"vol-3": `{"instance":"i-1","device":"/dev/sdf"}`,
		"vol-4": `{"instance":"i-2","device":"/dev/sdh"}`,
		"vol-5": `null`,
	} {
		stored[ec2api.KindVolume+"."+id] = []byte(`{"version":1,"id":"` + id + `","attachment":` + attachment + `}`)
	}
	account, err := records.NewSnapshot("1", stored, ec2api.Kinds())
	require.NoError(t, err)
	tree := map[string]string{}
	addBlockDevices(tree, account, "i-1")
	assert.Equal(t, map[string]string{
		"meta-data/block-device-mapping/ebs1": "sdf", "meta-data/block-device-mapping/ebs2": "xvdg",
	}, tree)
}
