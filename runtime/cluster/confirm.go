package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/pki"
)

const (
	// formedTimeout is how long an unreachable node can delay the next question.
	formedTimeout = 5 * time.Second
	// confirmWait exceeds the time in which the first node gives up its last write and deletes the stream: 30 s each.
	confirmWait = 90 * time.Second
)

// Confirmed returns the check that the other nodes repeat until they may serve. A copy of the state that looks
// complete is not enough: the first node deletes it and starts over if the response to its last write is lost.
func (s *Seed) Confirmed(state *State) func(context.Context) error {
	if state.Late {
		return s.Check
	}
	return confirmed(s.Check, func(ctx context.Context) error { return askFormed(ctx, s.Data.Path(), state) })
}

// confirmed returns a check that needs both copied and formed to pass. The first node may be lost or have another
// address, so copied alone is enough once it has passed throughout confirmWait.
func confirmed(copied, formed func(context.Context) error) func(context.Context) error {
	var since time.Time
	return func(ctx context.Context) error {
		if err := copied(ctx); err != nil {
			since = time.Time{}
			return err
		}
		if since.IsZero() {
			since = time.Now()
		}
		if time.Since(since) >= confirmWait {
			return nil
		}
		return formed(ctx)
	}
}

// askFormed returns an error unless another node reports that the cluster has formed.
func askFormed(ctx context.Context, dataDir string, state *State) error {
	id, err := pki.Load(pkiDir(dataDir))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, formedTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(state.Members), func(m Member) bool { return m.Name == state.Node })
	formed := make(chan bool, len(others))
	for _, m := range others {
		go func() {
			var answer formAnswer
			err := call(ctx, m.Join, id.Client(), pathForm, struct{}{}, &answer)
			formed <- err == nil && answer.Formed
		}()
	}
	for range others {
		if <-formed {
			return nil
		}
	}
	return fmt.Errorf("the first node has not confirmed its copy of the state; waiting up to %v for it", confirmWait)
}
