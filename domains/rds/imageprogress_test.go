package rds

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// fixedStatus is a cloud whose machines all have the same status.
type fixedStatus struct {
	machinesapi.Machines
	status machinesapi.Status
}

func (f fixedStatus) Get(context.Context, string, string) (*machinesapi.Machine, error) {
	return &machinesapi.Machine{Status: f.status}, nil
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
