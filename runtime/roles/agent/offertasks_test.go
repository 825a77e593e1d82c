package agent

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
)

type driverWithoutUsers struct {
	machine.Driver
	required bool
}

func (d driverWithoutUsers) CheckUsers([]string) (bool, error) {
	return d.required, errors.New("old kernel")
}

func TestOfferTasks_WithoutUserNamespaces(t *testing.T) {
	for name, c := range map[string]struct {
		required bool
		accounts []string
		offered  bool
		fault    string
	}{
		"new node":          {true, nil, false, "task: old kernel"},
		"with host account": {true, []string{"111111111111"}, true, "task: old kernel"},
		"upgraded node":     {false, nil, true, "runs tasks without user namespaces: old kernel"},
	} {
		h := Host{Drivers: map[string]machine.Driver{machinesapi.TaskDriver: driverWithoutUsers{required: c.required}}}
		h.Offer.Fault = "qemu: not installed"
		var log strings.Builder
		h.offerTasks(c.accounts, slog.New(slog.NewTextHandler(&log, nil)))
		assert.Equal(t, "qemu: not installed; "+c.fault, h.Offer.Fault, name)
		assert.Equal(t, c.offered, h.Offer.Tasks != nil, name)
		assert.Regexp(t, "level=WARN .*old kernel", log.String(), name)
	}
}
