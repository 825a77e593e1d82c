package rds

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// fixedStatus is a cloud whose machines all have the same status.
type fixedStatus struct {
	machinesapi.Machines
	status machinesapi.Status
}

func (f fixedStatus) Get(context.Context, string, string) (*machinesapi.Machine, error) {
	return &machinesapi.Machine{Status: f.status}, nil
}

// recordedGets records the deadline of each lookup.
type recordedGets struct {
	fixedStatus
	deadlines []time.Time
}

func (r *recordedGets) Get(ctx context.Context, account, name string) (*machinesapi.Machine, error) {
	deadline, _ := ctx.Deadline()
	r.deadlines = append(r.deadlines, deadline)
	return r.fixedStatus.Get(ctx, account, name)
}

func TestDescribeDBInstances_ReadsOnlyThePagesMachines(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	for n := range 22 {
		require.Empty(t, w.try(createInstance+fmt.Sprintf(`"DBInstanceIdentifier":"db%d"`, n)))
	}
	machines := &recordedGets{}
	machines.status = machinesapi.Status{State: machinesapi.Pending, Message: machinesapi.PreparingMessage}
	w.Machines = machines
	out, err := w.DescribeDBInstances(t.Context(), w.call, &api.DescribeDBInstancesMessage{MaxRecords: new(int32(20))})
	require.NoError(t, err)
	require.Len(t, out.DBInstances[19].StatusInfos, 1)
	require.Len(t, machines.deadlines, 20)
	require.NotZero(t, machines.deadlines[0])
	require.Equal(t, machines.deadlines[0], machines.deadlines[19])
}

func TestImageProgress_ReportsFailedBuilds(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+onA))
	d := w.databases()[0]
	retrying := machinesapi.PreparingMessage + machinesapi.RetryingMessage + "no mirror"
	for _, c := range []struct {
		status machinesapi.Status
		normal bool
	}{
		{machinesapi.Status{State: machinesapi.Pending, Message: machinesapi.PreparingMessage}, true},
		{machinesapi.Status{State: machinesapi.Failed, Reason: machinesapi.ReasonImage, Message: "no mirror"}, false},
		{machinesapi.Status{State: machinesapi.Pending, Message: retrying}, false},
	} {
		w.Machines = fixedStatus{status: c.status}
		infos := w.imageProgress(t.Context(), d, d.Instances[0])
		require.Len(t, infos, 1)
		require.Equal(t, c.status.Message, *infos[0].Message)
		require.Equal(t, c.normal, *infos[0].Normal, c.status.Message)
	}
}
