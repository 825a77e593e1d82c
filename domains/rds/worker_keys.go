package rds

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// How often a database's KMS key is checked, at rest and while the database needs the key. Each check is audited.
const (
	keyCheckInterval       = 5 * time.Minute
	urgentKeyCheckInterval = 10 * time.Second
)

// keyMonitor is the job that stops a database whose KMS key has become inaccessible, and retires the grant of a
// deleted one.
type keyMonitor struct {
	worker  *worker
	checked time.Time
}

// keyCheckInterval returns the time between two checks of the KMS key, or 0 if there is no reason for any.
func (d *database) keyCheckInterval(account *records.Snapshot) time.Duration {
	switch {
	case !d.encrypted() || !d.runs(account):
		return 0
	case dueSnapshot(account, d.ID) != nil:
		return urgentKeyCheckInterval
	case d.Deletion != nil:
		return 0
	case len(d.inTransition()) > 0: // as after a machine has failed to start
		return urgentKeyCheckInterval
	}
	return keyCheckInterval
}

func (m *keyMonitor) monitor(ctx context.Context, account *records.Snapshot, d *database) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if value(d.Deletion).Committed && len(d.Servers) == 0 && d.Key.Grant != "" {
		return 0, m.retireGrant(ctx, d)
	}
	interval := d.keyCheckInterval(account)
	if interval == 0 {
		return 0, nil
	}
	if wait := interval - time.Since(m.checked); wait > 0 {
		return wait, nil
	}
	err := m.worker.volumeKeys().Check(ctx, d.Key)
	if err == nil {
		m.checked = time.Now()
		return interval, nil
	}
	// An outage of KMS is no reason to stop a database.
	refusal, refused := kmsapi.AsError(err)
	if !refused || errors.Is(err, kmsapi.ErrNotEnabled) {
		return 0, err
	}
	return 0, m.worker.edit(ctx, func(tx *records.Tx, current *database) error {
		if current.Serial != d.Serial { // the key may have been enabled for that change
			return errOvertaken
		}
		p := &plan{database: current, tx: tx, now: time.Now().UTC()}
		p.loseKey(refusal.Message)
		current.save(tx)
		return nil
	})
}

// loseKey fails the work that needs the KMS key, and stops the database.
func (p *plan) loseKey(reason string) {
	reason = "the KMS key is not accessible: " + reason
	for _, s := range snapshotsOf(p.account(), p.ID) {
		if s.Status == creating {
			p.failSnapshot(p.tx, s.ID, reason)
		}
	}
	if p.Upgrade != nil {
		p.abandonUpgrade(reason)
	}
	if p.closed() { // it is stopping anyway, or its deletion is cancelled for lack of a final snapshot
		return
	}
	p.note(nil, "failure", "The database is stopped until it is started again, because %s", reason)
	p.SwitchTo = ""
	p.enterAll(keyInaccessible, p.now)
}

func (m *keyMonitor) retireGrant(ctx context.Context, d *database) error {
	if err := m.worker.volumeKeys().Retire(ctx, d.Key); err != nil {
		return err
	}
	return m.worker.edit(ctx, func(tx *records.Tx, current *database) error {
		current.Key.Grant = ""
		current.save(tx)
		return nil
	})
}

// backupSecret returns the secret of the database's backups. It is cached, because the archive needs it every few
// seconds.
func (w *worker) backupSecret(ctx context.Context, d *database) ([]byte, error) {
	if cached := w.secret.Load(); cached != nil {
		return *cached, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	secret, err := w.blobSecret(ctx, d.Key)
	if err == nil {
		w.secret.Store(&secret)
	}
	return secret, err
}
