package mapping

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// Part declares that a resource, or what one of its update calls sets, is a provider.Part.
type Part struct {
	// Name is a value of Args that gives the part's name, or a list of names if templates can spell it in several ways.
	Name any
	// Content is a value of Args. It may be nil for a link, which only exists or not.
	Content any
	// Reapply replaces the calls that set the part again: the call itself, or all update calls of a type.
	Reapply *Call
}

// Parts declares the parts of a property that a function sets. That function must remove them through Step.Release.
type Parts struct {
	List    func(*Step) []provider.Part
	Reapply func(ctx context.Context, s *Step, name string) error
}

// Evaluate returns a part under each of its names.
func (s *Step) Evaluate(p Part) []provider.Part {
	if p.Name == nil {
		return nil
	}
	content := s.Value(p.Content)
	if document := Document(content); document != nil {
		content = document
	}
	var parts []provider.Part
	for _, name := range List(s.Value(p.Name)) {
		parts = append(parts, provider.Part{Name: Text(name), Content: Text(content)})
	}
	return parts
}

// Release calls remove unless another resource declares the part.
func (s *Step) Release(ctx context.Context, names []provider.Part, remove func() error) error {
	if len(names) == 0 || s.Owners == nil {
		return remove()
	}
	return s.Owners.Release(ctx, names, remove)
}

// ReapplyOthers sets the parts of other resources again, after a call has overwritten all whose names have a prefix.
func (s *Step) ReapplyOthers(ctx context.Context, prefix string) error {
	if s.Owners == nil {
		return nil
	}
	return s.Owners.Reapply(ctx, prefix)
}

// runRemoval runs a call that removes a part, which may be undeclared.
func (s *Step) runRemoval(ctx context.Context, p Part, remove Call) error {
	return s.Release(ctx, s.Evaluate(p), func() error {
		_, err := s.Run(ctx, remove)
		return err
	})
}

// eachPart visits the declared parts, each with the calls that set it.
func (s *Step) eachPart(visit func(s *Step, p Part, calls []Call)) {
	t := &s.h.t
	if t.Part.Name != nil {
		unset := func(c Call) bool { return !s.anySet(s.triggers(c)) }
		visit(s, t.Part, slices.DeleteFunc(slices.Clone(t.Updates), unset))
	}
	for _, c := range t.Updates {
		switch {
		case c.Part.Name == nil:
		case c.Each != "":
			for _, item := range List(Get(s.Properties, c.Each)) {
				visit(s.withItem(c.Each, item), c.Part, []Call{c})
			}
		case s.anySet(s.triggers(c)):
			visit(s, c.Part, []Call{c})
		}
	}
}

// Shares implements provider.Sharer.
func (h *Handler) Shares() bool {
	hasPart := func(c Call) bool { return c.Part.Name != nil }
	return h.t.Part.Name != nil || h.t.Parts.List != nil || slices.ContainsFunc(h.t.Updates, hasPart)
}

// Parts implements provider.Sharer.
func (h *Handler) Parts(r *provider.Request) (parts []provider.Part) {
	if h.t.Unique && r.State.PhysicalID == "" {
		return nil // its creation fails if the part exists, so nobody may leave the part to it
	}
	s := h.Step(r)
	s.eachPart(func(s *Step, p Part, _ []Call) { parts = append(parts, s.Evaluate(p)...) })
	if h.t.Parts.List != nil {
		parts = append(parts, h.t.Parts.List(s)...)
	}
	return parts
}

// Reapply implements provider.Sharer.
func (h *Handler) Reapply(ctx context.Context, r *provider.Request, name string) (err error) {
	s := h.Step(r)
	found := false
	s.eachPart(func(s *Step, p Part, calls []Call) {
		if found || !slices.ContainsFunc(s.Evaluate(p), func(part provider.Part) bool { return part.Name == name }) {
			return
		}
		found = true
		if p.Reapply != nil {
			calls = []Call{*p.Reapply}
		}
		for _, c := range calls {
			if err == nil {
				_, err = s.Run(ctx, c)
			}
		}
	})
	if !found && h.t.Parts.Reapply != nil {
		err = h.t.Parts.Reapply(ctx, s, name)
	}
	if IsCode(err, h.t.NotFound...) {
		return nil // what it was part of is gone
	}
	return err
}
