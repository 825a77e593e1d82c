package mapping

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// Delete implements provider.Handler.
func (h *Handler) Delete(ctx context.Context, r *provider.Request) error {
	if r.State.PhysicalID == "" {
		return nil // the predicted ID could belong to another resource
	}
	s := h.Step(r)
	return s.Release(ctx, s.Evaluate(h.t.Part), func() error { return s.delete(ctx) })
}

func (s *Step) delete(ctx context.Context) error {
	t := &s.h.t
	if t.Gone != "" {
		// Services refuse to delete a resource again that they still list.
		if out, err := s.describe(ctx, t.Read); out == nil {
			return err
		}
	}
	for _, c := range slices.Backward(t.Updates) {
		if t.Delete.declared() {
			c.Part = Part{} // a link cannot outlive one of its ends
		}
		if err := s.detach(ctx, c); err != nil {
			return err
		}
	}
	for _, c := range slices.Concat(t.BeforeDelete, []Call{t.Delete}) {
		if _, err := s.Run(ctx, c.tolerating(t.NotFound)); err != nil {
			return err
		}
	}
	if t.Ready == "" && t.Gone == "" || !t.Delete.declared() {
		return nil
	}
	return s.Wait(ctx, t.Timeout, func() (bool, error) {
		out, err := s.describe(ctx, t.Read)
		return out == nil, err
	})
}

func (s *Step) detach(ctx context.Context, c Call) error {
	switch {
	case c.Detach && c.Each != "":
		return s.removeEach(ctx, c, List(Get(s.Properties, c.Each)))
	case c.Detach && s.anySet(s.triggers(c)):
		return s.removeEach(ctx, c, []any{nil})
	}
	return nil
}
