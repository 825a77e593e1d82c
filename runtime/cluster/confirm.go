package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/pki"
)

// formedTimeout is how long an unreachable node can delay the next question.
const formedTimeout = 5 * time.Second

// Confirm returns an error until a node other than the first may serve. A copy of the state that looks complete is not
// enough: the first node deletes it and starts over if the response to its last write is lost.
func (s *Seed) Confirm(ctx context.Context, state *State) error {
	if err := s.Check(ctx); err != nil || state.Late {
		return err
	}
	members, err := NewMembership(s.Open).Members(ctx) // the first node may have another address by now
	if err != nil {
		return err
	}
	return s.askFormed(ctx, slices.DeleteFunc(members, func(m Member) bool { return m.Name == s.Node }))
}

// askFormed returns an error unless one of the members reports that the cluster has formed.
func (s *Seed) askFormed(ctx context.Context, members []Member) error {
	id, err := pki.Load(pkiDir(s.Data.Path()))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, formedTimeout)
	defer cancel()
	formed := make(chan bool, len(members))
	for _, m := range members {
		go func() {
			var answer formAnswer
			err := call(ctx, m.Join, id.Client(), pathForm, struct{}{}, &answer)
			formed <- err == nil && answer.Formed
		}()
	}
	for range members {
		if <-formed {
			return nil
		}
	}
	return errors.New("the first node has not confirmed its copy of the state; " +
		"it must be running, and its join port reachable at its advertised address")
}
