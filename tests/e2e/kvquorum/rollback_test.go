package kvquorum

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestAnOlderCopyIsNotObeyed sets the disks of two of three nodes back to copies that were made earlier. They are the
// majority, so NATS makes the third one's copy as old as theirs; its process remembers more, and must say so.
func TestAnOlderCopyIsNotObeyed(t *testing.T) {
	s := form(t)
	s.settled()
	older := map[int]string{1: t.TempDir(), 2: t.TempDir()}
	for i, dir := range older {
		s.stop(i)
		data, _ := s.data(i)
		replaceDir(t, dir, data)
		s.start(i)
		s.nodes[i].WaitReady()
		s.settled()
	}
	zones := s.client() // writes zones, and the locks are renewed all the time
	// A process notices the loss when it uses the bucket. The client calls n1 first.
	useZones := func() { _, _ = zones.api.ListHostedZonesWithContext(t.Context(), &route53.ListHostedZonesInput{}) }
	s.gather(0)

	s.note("n1 is stopped, the others get older disks")
	s.signal(0, syscall.SIGSTOP)
	for i := range older {
		s.kill(i)
	}
	for i, dir := range older {
		data, _ := s.data(i)
		replaceDir(t, data, dir)
		s.start(i)
	}
	for i := range older {
		s.nodes[i].WaitReady()
	}
	s.note("n1 goes on")
	s.signal(0, syscall.SIGCONT)
	testkit.Eventually(t, patience, func() (bool, string) {
		useZones()
		r := s.nodes[1].Spinifex("doctor")
		// Renewals bring the lock bucket past n1's last sequence within seconds. The other buckets then show the loss.
		found := strings.Contains(r.Stdout, "the store has regressed") || strings.Contains(r.Stdout, "has lost writes")
		return r.Status == 1 && found && strings.Contains(r.Stdout, "locks rebuild"), r.Stdout + r.Stderr
	})
	s.note("the doctor has found it")
	testkit.Eventually(t, patience, func() (bool, string) {
		useZones()
		r := s.nodes[1].Spinifex("locks", "rebuild", "--yes")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	s.note("n1 gets its copies anew") // NATS cannot take back what a server has applied
	s.stop(0)
	_, streams := s.data(0)
	require.NoError(t, os.RemoveAll(streams))
	s.start(0)
	s.nodes[0].WaitReady()
	s.settled()
	s.note("all is well")
}

// replaceDir makes a directory a copy of another one.
func replaceDir(t *testing.T, dir, by string) {
	t.Helper()
	require.NoError(t, os.RemoveAll(dir))
	out, err := exec.CommandContext(t.Context(), "cp", "-a", by, dir).CombinedOutput()
	require.NoErrorf(t, err, "%s", out)
}
