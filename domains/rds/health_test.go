package rds

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func (w *world) problems() []domainapi.Problem {
	problems, err := w.Domain().Health[0].Find(w.t.Context())
	require.NoError(w.t, err)
	return problems
}

func (w *world) recoveryEvents() []string {
	var messages []string
	for e := range records.Each[event](w.now()) {
		if e.Category == "recovery" {
			messages = append(messages, e.Message)
		}
	}
	slices.Sort(messages)
	return messages
}

func TestHealth_FailedDatabase(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+onA))
	assert.Empty(t, w.problems(), "while it is created")
	w.checkRest()
	assert.Empty(t, w.problems())

	w.down[w.databases()[0].Primary] = true
	w.reconcile(5)
	problems := w.problems()
	require.Len(t, problems, 1)
	assert.Equal(t, domainapi.Problem{
		Account: w.call.Account, Resource: "database a", Severity: domainapi.Critical, Detail: "has the status failed",
		Remedy: "aws rds describe-events --source-type db-instance --source-identifier a --duration 1440",
	}, problems[0])
}

func TestHealth_SnapshotFromTheFuture(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+onA))
	w.checkRest()
	d := w.databases()[0]
	w.change(func(tx *records.Tx) {
		s := d.newSnapshot("rds:a-future", time.Now().Add(30*day))
		s.Automated = true
		s.Status = available
		s.Archive = openArchive(tx.Snapshot(d.Account), d.ID).ID
		tx.Put(s)
	})
	problems := w.problems()
	require.Len(t, problems, 1)
	assert.Contains(t, problems[0].Detail, "gets no daily snapshot until")
}

func TestHealth_LongReboot(t *testing.T) {
	p := progress{Status: rebooting, Since: time.Now()}
	assert.Empty(t, p.statusProblem(p.Since.Add(time.Minute)).Detail)
	assert.Equal(t, "has been rebooting for 5m0s", p.statusProblem(p.Since.Add(5*time.Minute)).Detail)
}

func TestHealth_MissingStandby(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+`"MultiAZ":true,`+onA))
	w.checkRest()
	assert.Empty(t, w.problems())
	assert.Empty(t, w.recoveryEvents())

	// The standby is lost, and so are the servers that would replace it.
	for range 10 {
		d := w.databases()[0]
		for _, s := range d.Servers {
			w.down[s.Name] = s.Name != d.Primary
		}
		w.reconcile(1)
		if w.databases()[0].StandbyRecovering {
			break
		}
	}
	require.Equal(t, available, w.databases()[0].Status)
	problems := w.problems()
	require.Len(t, problems, 1)
	assert.Contains(t, problems[0].Detail, "has no in-sync standby")
	assert.Equal(t, []string{"Recovery of standby DB instance has started."}, w.recoveryEvents())

	clear(w.down)
	w.checkRest()
	assert.Empty(t, w.problems())
	assert.Equal(t, []string{
		"Recovery of standby DB instance has completed.", "Recovery of standby DB instance has started.",
	}, w.recoveryEvents())
}
