package volume

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestModifyBlockDevices_RepeatedDevice(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newService(t)
		instance, _ := putRunningInstance(t, s)
		_, err := update(t.Context(), s, &aws.Call{Account: alice}, func(c *Change) (*core.None, error) {
			before := c.view().volumes(instance)[0].Attachment
			wanted := !before.DeleteOnTermination
			specs := slices.Repeat([]api.InstanceBlockDeviceMappingSpecification{{
				DeviceName: &before.Device,
				Ebs:        &api.EbsInstanceBlockDeviceSpecification{DeleteOnTermination: &wanted},
			}}, 1000)
			allocations := testing.AllocsPerRun(1, func() { require.NoError(t, c.ModifyBlockDevices(instance, specs)) })
			require.Less(t, allocations, 20_000.0, "the volume is not decoded for every entry")
			require.Equal(t, wanted, c.view().volumes(instance)[0].Attachment.DeleteOnTermination)
			return &core.None{}, nil
		})
		require.NoError(t, err)
	})
}
