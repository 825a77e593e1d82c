package appliance_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/appliance"
	"github.com/mulgadc/spinifex/domains/machines/appliance/appliancetest"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const account = "123456789012"

// specOf returns an appliance with an interface and a volume. It creates the interface if necessary.
func specOf(t *testing.T, fleet appliance.Fleet, name string) appliance.Spec {
	nic, err := fleet.Plug(t.Context(), account, ec2api.InterfaceSpec{Instance: name})
	require.NoError(t, err)
	return appliance.Spec{
		Account: account,
		Machine: machinesapi.Spec{
			Name: name, Revision: 1,
			Image:     machinesapi.Image{Packages: []string{"haproxy"}},
			Resources: machinesapi.Resources{MilliCPU: 1000},
		},
		Interfaces: []*ec2api.Interface{nic},
		Volume:     &machinesapi.VolumeSpec{Size: 1 << 30},
	}
}

func ensure(t *testing.T, fleet appliance.Fleet, spec appliance.Spec) *machinesapi.Machine {
	current, err := fleet.Get(t.Context(), account, spec.Machine.Name)
	require.NoError(t, err)
	m, err := fleet.Ensure(t.Context(), current, spec)
	require.NoError(t, err)
	return m
}

func TestEnsure_CreatesVolumeMachineAndPlacement(t *testing.T) {
	cloud := appliancetest.New()
	fleet := cloud.Fleet("toy")
	m := ensure(t, fleet, specOf(t, fleet, "a"))

	nic := specOf(t, fleet, "a").Interfaces[0]
	assert.Equal(t, "toy", m.Spec.Owner)
	assert.Equal(t, []machinesapi.Port{{Interface: nic.ID, Device: "eth0"}}, m.Spec.Ports)
	assert.Equal(t, m.Node, nic.Attachment.Host)
	disks, err := cloud.Disks(t.Context())
	require.NoError(t, err)
	want := machinesapi.VolumeSpec{Name: "a", Account: account, Service: "toy", Size: 1 << 30}
	assert.Equal(t, want, disks.Volumes["a"].VolumeSpec)
}

func TestEnsure_NewDefaultsLeaveMachineUntouched(t *testing.T) {
	cloud := appliancetest.New()
	fleet := cloud.Fleet("toy")
	created := ensure(t, fleet, specOf(t, fleet, "a"))
	writes := cloud.Writes()

	spec := specOf(t, fleet, "a")
	spec.Machine.Revision = 7
	spec.Machine.Image.Packages = []string{"nginx"}
	spec.Machine.Resources.MilliCPU = 4000
	spec.Machine.ScratchSize = 1 << 30
	spec.Machine.Placement.Node = "elsewhere"
	ensure(t, fleet, spec)
	assert.Equal(t, writes, cloud.Writes())

	spec.Machine.Starts = 1
	want := created.Spec
	want.Starts, want.Revision = 1, 7
	assert.Equal(t, want, ensure(t, fleet, spec).Spec, "a restart keeps what cannot change")
}

func TestEnsure_ExistingMachineTakesZoneRecoveryAndMoves(t *testing.T) {
	fleet := appliancetest.New().Fleet("toy")
	spec := specOf(t, fleet, "a")
	ensure(t, fleet, spec)

	spec.Machine.Placement = machinesapi.Placement{Zone: "r-1b", Recover: true, Group: "ignored"}
	assert.Equal(t, machinesapi.Placement{Zone: "r-1b", Recover: true}, ensure(t, fleet, spec).Spec.Placement)
	spec.Machine.Moves = 1
	assert.EqualValues(t, 1, ensure(t, fleet, spec).Spec.Moves)
	spec.Machine.Moves = 0
	spec.Machine.ForceDetach = []string{"data"}
	m := ensure(t, fleet, spec)
	assert.Equal(t, []string{"data"}, m.Spec.ForceDetach)
	assert.EqualValues(t, 1, m.Spec.Moves, "the count never falls")
}

func TestEnsure_InterfacesFollowTheMachine(t *testing.T) {
	cloud := appliancetest.New()
	fleet := cloud.Fleet("toy")
	ensure(t, fleet, specOf(t, fleet, "a"))

	cloud.Update("a", func(m *machinesapi.Machine) { m.Node = "node-2" })
	ensure(t, fleet, specOf(t, fleet, "a"))
	assert.Equal(t, "node-2", specOf(t, fleet, "a").Interfaces[0].Attachment.Host)
}

func TestEnsure_ResizeStopsFirst(t *testing.T) {
	fleet := appliancetest.New().Fleet("toy")
	spec := specOf(t, fleet, "a")
	ensure(t, fleet, spec)
	spec.Resize = true
	spec.Machine.Resources.MilliCPU = 2000

	m := ensure(t, fleet, spec)
	assert.Equal(t, machinesapi.Stopped, m.State)
	assert.EqualValues(t, 1000, m.Spec.Resources.MilliCPU)
	m = ensure(t, fleet, spec)
	assert.Equal(t, machinesapi.Running, m.State)
	assert.EqualValues(t, 2000, m.Spec.Resources.MilliCPU)
}

func TestRetire_ForcesOnlyOnLostNode(t *testing.T) {
	for _, lost := range []bool{false, true} {
		cloud := appliancetest.New()
		fleet := cloud.Fleet("toy")
		ensure(t, fleet, specOf(t, fleet, "a"))
		cloud.Update("a", func(m *machinesapi.Machine) { m.Unreachable = lost })
		m, err := fleet.Get(t.Context(), account, "a")
		require.NoError(t, err)

		require.NoError(t, fleet.Retire(t.Context(), m, false))
		m, err = fleet.Get(t.Context(), account, "a")
		require.NoError(t, err)
		assert.True(t, appliance.Gone(m))
		assert.Equal(t, lost, m.Spec.Force)
	}
}

func TestCollector_RemovesMachineBeforeInterfaceAndVolume(t *testing.T) {
	cloud := appliancetest.New()
	fleet, other := cloud.Fleet("toy"), cloud.Fleet("other")
	ensure(t, fleet, specOf(t, fleet, "owned"))
	ensure(t, fleet, specOf(t, fleet, "stray"))
	ensure(t, other, specOf(t, other, "foreign"))
	inUse := func(context.Context) (map[string]bool, error) { return map[string]bool{"owned": true}, nil }
	collect := func() {
		garbage, err := fleet.Collector(appliance.CollectorOptions{InUse: inUse}).Find(t.Context())
		require.NoError(t, err)
		require.Len(t, garbage, 1)
		require.Equal(t, "stray", garbage[0].ID)
		require.NoError(t, garbage[0].Remove(t.Context()))
	}

	collect()
	strays, err := fleet.Strays(t.Context(), inUse)
	require.NoError(t, err)
	require.Len(t, strays, 1)
	assert.Nil(t, strays[0].Machine)
	assert.Len(t, strays[0].Interfaces, 1)

	collect()
	strays, err = fleet.Strays(t.Context(), inUse)
	require.NoError(t, err)
	assert.Empty(t, strays)
}

func TestStrays_NeedsCompleteLaterRecords(t *testing.T) {
	fleet := appliancetest.New().Fleet("toy")
	strays, err := fleet.Strays(t.Context(), func(context.Context) (map[string]bool, error) {
		ensure(t, fleet, specOf(t, fleet, "new")) // created just after the records were read
		return nil, nil
	})
	require.NoError(t, err)
	assert.Empty(t, strays)

	unreadable := errors.New("unreadable")
	strays, err = fleet.Strays(t.Context(), func(context.Context) (map[string]bool, error) { return nil, unreadable })
	require.ErrorIs(t, err, unreadable)
	assert.Empty(t, strays)
}
