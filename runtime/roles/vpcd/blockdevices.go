package vpcd

import (
	"fmt"
	"path"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// addBlockDevices lists an instance's volumes other than the root, numbered in the order of their device names.
func addBlockDevices(tree map[string]string, account *records.Snapshot, instance string) {
	var devices []string
	for volume := range records.Each[ec2api.Volume](account) {
		if a := volume.Attachment; a != nil && a.Instance == instance && !a.Root {
			devices = append(devices, path.Base(a.Device))
		}
	}
	slices.Sort(devices)
	for n, device := range devices {
		tree[fmt.Sprint("meta-data/block-device-mapping/ebs", n+1)] = device
	}
}
