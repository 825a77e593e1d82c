package selftest

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestSupport_SkipsWhatIsMissingAndFailsWhatIsBroken(t *testing.T) {
	for name, c := range map[string]struct {
		driver string
		ceph   bool
		work   api.Work
		state  api.CheckState
		// want has the first letters of the statuses of a task, an instance and an encrypted volume.
		want string
	}{
		"earlier release":          {"container", true, "", "", "ppp"},
		"earlier release, no root": {"", true, "", "", "sss"},
		"virtual machines":         {"qemu", false, api.WorkInstances, api.CheckBroken, "spp"},
		"suspect":                  {"container", false, api.WorkTasks, api.CheckSuspect, "ppp"},
		"broken tasks":             {"container", false, api.WorkTasks, api.CheckBroken, "fpp"},
		"broken driver":            {"", false, api.WorkInstances, api.CheckBroken, "sff"},
		"broken volumes":           {"container", false, api.WorkVolumes, api.CheckBroken, "pff"},
		"no cryptsetup":            {"container", false, api.WorkEncrypted, api.CheckNotSetUp, "pps"},
		"broken cryptsetup":        {"container", false, api.WorkEncrypted, api.CheckBroken, "ppf"},
		"no RBD, with Ceph":        {"container", true, api.WorkReplicated, api.CheckNotSetUp, "pff"},
		"broken RBD, without Ceph": {"container", false, api.WorkReplicated, api.CheckBroken, "ppp"},
	} {
		offer := api.Offer{Arch: runtime.GOARCH, Encryption: "dm-crypt"}
		offer.Checks = []api.Check{{Work: c.work, State: c.state}}
		if c.driver != "" {
			offer.Drivers = []string{c.driver}
		}
		n := target{agent: &api.Node{Offer: offer}}
		letter := func(err error) string { return string(newResult("", check{}, 0, err).Status[:1]) }
		got := letter(n.runsContainers(api.WorkTasks)) + letter(n.runsInstances(c.ceph)) +
			letter(n.opensEncryptedVolumes(c.ceph))
		assert.Equal(t, c.want, got, name)
	}
}
