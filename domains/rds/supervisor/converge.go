package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"
)

// lostAfter is how long a replica may make no progress beside a serving upstream before it copies that anew.
const lostAfter = 45 * time.Second

// errWaiting is a step that cannot finish yet.
var errWaiting = errors.New("waiting")

// converger brings the engine to the newest Config, one step at a time. It alone starts and stops the server.
type converger struct {
	*supervisor
	// started is what the server was started with.
	started *Config
	// good are the last parameters that worked. refused is the Config whose parameters did not, for the reason refusal.
	good    map[string]string
	refused *Config
	refusal string
	// position is a replica's, and stalled since when it has not changed.
	position string
	stalled  time.Time
	// lastError keeps a step that fails repeatedly from being logged each time.
	lastError string
}

func (v *converger) run(ctx context.Context) {
	defer v.stop()
	for pause := tick; ; {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-time.After(pause):
		}
		c := v.config()
		if c == nil || !v.working.TryLock() {
			continue
		}
		err := v.step(ctx, c)
		v.working.Unlock()
		pause = tick
		switch {
		case errors.Is(err, errWaiting):
			pause = busyTick
		case err == nil:
			v.lastError = ""
			v.locked(func() { v.fault = "" })
		case err.Error() != v.lastError:
			v.lastError = err.Error()
			err = v.redact(err)
			v.log.Error("step failed", "error", err)
			v.locked(func() { v.fault = err.Error() })
		}
	}
}

func (v *converger) step(ctx context.Context, wanted *Config) error {
	if err := v.provideData(ctx, wanted); err != nil {
		return err
	}
	if r := v.refused; r != nil && (r.Reboots != wanted.Reboots || !maps.Equal(r.Parameters, wanted.Parameters)) {
		v.refused, v.refusal = nil, ""
	}
	c := wanted
	if v.refused != nil {
		c = wanted.with(v.good)
	}
	if err := v.keepRunning(ctx, c); err != nil {
		return err
	}
	if c.Upstream == nil && (!v.writable || v.promoting) {
		if err := v.promote(ctx, c); err != nil {
			return err
		}
	}
	if err := v.engine.reload(ctx, c); err != nil {
		if errors.Is(err, errParameters) {
			v.refused, v.refusal = wanted, err.Error()
		}
		return err
	}
	inSync, err := v.engine.tend(ctx, c)
	if err != nil {
		return err
	}
	unlogged := c.FindUnlogged && c.Engine == Postgres && mayHaveUnlogged(dataDir)
	v.locked(func() {
		v.unlogged = unlogged
		v.applied, v.parameterFault = c.Serial, v.refusal
		v.appliedCA = CADigest(c.CA)
		if inSync {
			v.inSyncEpoch = c.Epoch
		}
	})
	return v.remember(c.Parameters)
}

func (v *converger) remember(parameters map[string]string) error {
	if maps.Equal(v.good, parameters) {
		return nil
	}
	v.good = parameters
	text, err := json.Marshal(parameters)
	if err != nil {
		return err
	}
	return v.account.write(parametersFile, string(text))
}

// provideData returns nil once the data directory fits the server's role.
func (v *converger) provideData(ctx context.Context, c *Config) error {
	complete := exists(completeFile)
	switch {
	case c.Upstream != nil:
		if complete && v.engine.following() && !v.lost(ctx, c) {
			return nil
		}
		return v.resync(ctx, c, complete)
	case complete && c.AwaitLog:
		return errWaiting
	case complete:
		return nil
	case c.Origin == FromSeed:
		return errWaiting
	case c.Origin == FromScratch:
		return v.replace(ctx, func() error { return v.engine.create(ctx, c, nil) })
	}
	return errors.New("the volume has no database")
}

// replace empties the data directory and has fill make a database of it.
func (s *supervisor) replace(ctx context.Context, fill func() error) error {
	return rebuild(ctx, func() error {
		if err := s.account.emptyDir(dataDir); err != nil {
			return err
		}
		return fill()
	})
}

// lost reports whether a replica has diverged, or fallen behind what its upstream retains. The synchronous standby is
// never lost: it may have the only other copy of a commit.
func (v *converger) lost(ctx context.Context, c *Config) bool {
	var seen observation
	limit := lostAfter
	v.locked(func() {
		if seen = v.seen; v.server.running() && v.seenAt.IsZero() {
			limit *= 20 // crash recovery does not show its progress
		}
	})
	if c.IsSync || seen.keepsUp(v.position) || v.stalled.IsZero() || !v.peers.serving(ctx, c) {
		v.position, v.stalled = seen.position, time.Now()
	}
	return time.Since(v.stalled) > limit
}

// resync makes the data directory a copy of the upstream's. Nothing is given up unless the upstream serves.
func (v *converger) resync(ctx context.Context, c *Config, complete bool) error {
	v.stop()
	v.stalled = time.Time{}
	if !v.peers.serving(ctx, c) {
		return fmt.Errorf("the upstream %s is not serving", c.Upstream.Name)
	}
	if complete && !v.engine.following() {
		v.log.Info("rewinding", "upstream", c.Upstream.Name)
		return rebuild(ctx, func() error { return errors.Join(v.engine.rewind(ctx, c), v.engine.follow()) })
	}
	v.log.Info("copying", "upstream", c.Upstream.Name)
	backup, err := v.peers.backup(ctx, c)
	if err != nil {
		return err
	}
	defer func() { _ = backup.Close() }()
	return v.replace(ctx, func() error { return errors.Join(v.unpack(ctx, backup), v.engine.follow()) })
}

// keepRunning returns nil once a server answers that needs no restart.
func (v *converger) keepRunning(ctx context.Context, c *Config) error {
	var answered, killed, outdated bool
	v.locked(func() { answered, killed, outdated = !v.seenAt.IsZero(), v.killed, v.seen.needsRestart })
	switch old := v.started; {
	case v.server == nil:
		return v.start(ctx, c)
	case !v.server.running():
		reason := v.server.messages.reason()
		v.stop()
		if !answered && !killed {
			// Parameters are to blame only if the engine then starts with the earlier ones.
			v.refused, v.refusal = nil, ""
			if !maps.Equal(old.Parameters, v.good) {
				v.refused, v.refusal = old, reason
			}
		}
		return engineExited(reason)
	case outdated || old.Reboots != c.Reboots || old.Port != c.Port || old.Closed != c.Closed,
		!answered && old.Upstream != nil && c.Upstream != nil && *old.Upstream != *c.Upstream:
		v.stop()
		return v.start(ctx, c)
	case !answered:
		v.observe(ctx)
		return errWaiting
	}
	return nil
}

func (v *converger) start(ctx context.Context, c *Config) error {
	writable, allowed := !v.engine.following(), true
	// No Config is accepted between the check and the start, so a server that has reported its demotion stays down.
	v.accepting.Lock()
	defer v.accepting.Unlock()
	v.locked(func() { allowed = !writable || v.fence.mayWrite(time.Now()) })
	if !allowed {
		return errWaiting
	}
	started, err := v.engine.start(ctx, c)
	if err != nil {
		return err
	}
	v.started = c
	v.locked(func() { v.server, v.writable = started, writable })
	v.log.Info("engine started", "primary", writable, "epoch", c.Epoch)
	return errWaiting
}

func (v *converger) stop() {
	v.server.stop()
	v.locked(func() {
		v.server, v.writable, v.promoting, v.killed = nil, false, false, false
		v.seen, v.seenAt, v.applied = observation{}, time.Time{}, 0
	})
}

func (v *converger) promote(ctx context.Context, c *Config) error {
	v.locked(func() {
		if v.fence.mayPromote(time.Now()) {
			v.writable, v.promoting = true, true
		}
	})
	if !v.promoting {
		return errWaiting
	}
	if err := v.engine.promote(ctx, c); err != nil {
		return fmt.Errorf("promote: %w", err)
	}
	v.locked(func() { v.promoting = false })
	v.log.Info("promoted")
	return nil
}
