package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/keyring"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// keyFollower is a process's part in rotations of the sealing key and of the API's CA.
type keyFollower struct {
	file     *seal.File
	repairer keyring.Repairer
	// status is the result of the last pass. It is nil while the process has no key file.
	status atomic.Pointer[survey.ProcessKeys]
	// outdatedSandboxes is nil unless the process runs functions.
	outdatedSandboxes atomic.Pointer[func() int]
	// services is nil unless the process is a daemon.
	services atomic.Pointer[domainapi.Domains]
	// clientCA is the content of the CA file for AWS clients, as the process last wrote it.
	clientCA []byte
}

// followsKeys reports whether the process keeps its host's key file current. vpcd only reads that file, which the agent
// beside it updates.
func (p *process) followsKeys() bool {
	return p.runs(node.RoleDaemon) || p.runs(node.RoleAWSGW) || p.runs(node.RoleAgent)
}

func (p *process) keyMember() *keyring.Member {
	return &keyring.Member{
		File:  p.keys.file,
		Nodes: p.bucket(messaging.NodesBucket),
		RPC:   rpc.Endpoint{Conn: p.conn, Node: p.cfg.Node.Name, Log: p.log},
	}
}

// unlockKeys decrypts a protected key file first, so that a prompt or a wrong passphrase comes before anything starts.
func (p *process) unlockKeys(context.Context) error {
	p.keys.file = p.cfg.KeyFile()
	p.keys.repairer.File = p.keys.file
	protected, _ := p.keys.file.Protected() // the steps that need the file report why it is unreadable
	if !protected || !p.followsKeys() && !p.runs(node.RoleVPCD) {
		return nil
	}
	if _, err := p.keys.file.Load(); err != nil || !p.runs(node.RoleNATS) {
		return err
	}
	return cluster.LocalOf(p.cfg).MatchProtection() // in case the command that protected the file was interrupted
}

// catchUpKeys waits until the process has the cloud's current sealing key, which may have changed while it was down.
func (p *process) catchUpKeys(ctx context.Context) error {
	if !p.followsKeys() {
		return nil
	}
	sealer, err := p.keys.file.Load()
	if err != nil {
		return nil // a new cloud has no file yet, and the roles that need one report other errors
	}
	// Reporting a status from the start makes a rotation that begins now wait for this process.
	p.keys.status.Store(&survey.ProcessKeys{Serial: sealer.State().Serial})
	return p.retry(ctx, "cannot get the current sealing key yet", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if !p.runs(node.RoleDaemon) && !p.keyRecordReadable(ctx) {
			return nil // other roles also start while no daemon runs; the loop catches up
		}
		record, err := p.keyMember().Sync(ctx)
		switch {
		case err == nil, errors.Is(err, seal.ErrOtherCloud):
			return err
		case record != nil && record.State.Current == sealer.CurrentKeyID():
			return nil // nothing is sealed with the missing key yet
		case errors.Is(err, keyring.ErrKeyUnavailable), kvstore.Away(err):
			return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
		}
		return err
	})
}

func (p *process) keyRecordReadable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, jetStreamTimeout)
	defer cancel()
	_, err := keyring.Read(ctx, p.bucket(messaging.NodesBucket))
	return err == nil
}

// followKeys starts the loop that applies each published state of the keys.
func (p *process) followKeys(ctx context.Context) {
	if !p.followsKeys() {
		return
	}
	p.newGroup(ctx, "stop following key rotations", 10*time.Second).run("keys", func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		wake, woken := reconciler.NewWake()
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer cancel()
		defer p.repairKeyFile() // a restart often follows the replacement of a file
		watcher.Go(func() { p.wakeOnChange(ctx, messaging.NodesBucket, keyring.RecordKey, wake) })
		opts := reconciler.Options{
			Name:       "keys",
			Log:        p.log,
			Wake:       woken,
			Resync:     time.Minute,
			MaxBackoff: 5 * time.Second,
			Observe:    func(_ reconciler.Result, err error, took time.Duration) { p.loopRec.Pass("keys", err, took) },
		}
		return reconciler.New(opts, p.reconcileKeys).Run(ctx)
	})
}

func (p *process) reconcileKeys(ctx context.Context) (reconciler.Result, error) {
	sealer, err := p.keys.file.Load()
	if errors.Is(err, fs.ErrNotExist) {
		return reconciler.Result{}, nil // an agent runs without the key until a machine has secrets
	}
	if err != nil {
		return reconciler.Result{}, err
	}
	p.repairKeyFile()
	member := p.keyMember()
	record, err := member.Sync(ctx)
	if err == nil && p.runs(node.RoleDaemon) {
		err = member.Republish(ctx, record)
	}
	status := &survey.ProcessKeys{Serial: sealer.State().Serial}
	err = errors.Join(err, p.updateClientCA())
	if err != nil {
		status.Error = err.Error()
	}
	p.keys.status.Store(status)
	return reconciler.Result{}, err
}

func (p *process) repairKeyFile() {
	repaired, err := p.keys.repairer.Repair()
	if err != nil {
		p.log.Error("cannot ensure that the key file has all keys", "file", p.keys.file.Path, "error", err)
	} else if repaired {
		p.log.Warn("an older copy replaced the key file; restored the newer keys", "file", p.keys.file.Path)
	}
}

// updateClientCA rewrites the CA file of this host's AWS clients when the trusted CAs have changed.
func (p *process) updateClientCA() error {
	if p.domains.gateway == nil {
		return nil
	}
	bundle := p.domains.apiCA.Certificate()
	if bytes.Equal(bundle, p.keys.clientCA) {
		return nil
	}
	if err := privatefile.Write(p.info.Client.CAPath(), bundle); err != nil {
		return fmt.Errorf("update the CA file for AWS clients: %w", err)
	}
	p.keys.clientCA = bundle
	if p.opts.CAChanged != nil {
		p.opts.CAChanged(p.info)
	}
	return nil
}

// keyStatus returns how far the process has followed rotations, or nil if it holds no keys.
func (p *process) keyStatus() *survey.ProcessKeys {
	last := p.keys.status.Load()
	if last == nil {
		return nil
	}
	status := *last
	if count := p.keys.outdatedSandboxes.Load(); count != nil {
		status.OutdatedSandboxes = (*count)()
	}
	if services := p.keys.services.Load(); services != nil {
		status.OutdatedCertificates = services.OutdatedCertificates()
	}
	if p.member.server != nil {
		status.ClusterCASerial = p.member.server.AuthoritiesSerial()
	}
	return &status
}
