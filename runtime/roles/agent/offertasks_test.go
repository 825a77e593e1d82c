package agent

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
)

type driverWithoutUsers struct{ machine.Driver }

func (driverWithoutUsers) CheckUsers([]string) error { return errors.New("no user namespaces") }

func TestOfferTasks_WithoutUserNamespaces(t *testing.T) {
	for _, accounts := range [][]string{nil, {"111111111111"}} {
		h := Host{Drivers: map[string]machine.Driver{machinesapi.TaskDriver: driverWithoutUsers{}}}
		h.Offer.Fault = "qemu: not installed"
		h.offerTasks(accounts)
		assert.Equal(t, "qemu: not installed; task: no user namespaces", h.Offer.Fault)
		assert.Equal(t, accounts != nil, h.Offer.Tasks != nil)
	}
}
