package mapping

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// Keys of State.Private.
const (
	generatedName = "mapping.name"
	// verifiedAbsent has the token of the step that found the resource's name to be free.
	verifiedAbsent = "mapping.absent"
	// savesID is set if that step saves the ID immediately after Create.
	savesID = "mapping.savesID"
)

// Create implements provider.Handler.
func (h *Handler) Create(ctx context.Context, r *provider.Request) error {
	if err := h.recheck(r); err != nil {
		return err
	}
	s := h.Step(r)
	if name := h.t.Name; name.Property != "" && isEmpty(Get(s.Properties, name.Property)) {
		r.State.Private[generatedName] = name.Generate(r)
		Set(s.Properties, name.Property, r.State.Private[generatedName])
	}
	if r.State.PhysicalID == "" {
		if err := s.createOnce(ctx); err != nil {
			return err
		}
	}
	// A resumed step could not recognize the resource once the marker is gone, or further calls have changed it.
	if s.Service != nil && (s.exclusive() || h.t.Tags.Marker) {
		if err := s.Save(ctx); err != nil {
			return err
		}
	}
	if err := s.setSystemTags(ctx); err != nil {
		return err
	}
	if err := s.WaitReady(ctx); err != nil {
		return err
	}
	// The remaining calls may need attributes, such as the ARN.
	if err := s.completeAttributes(ctx); err != nil {
		return err
	}
	if !h.t.createsTags() {
		if err := s.updateTags(ctx); err != nil {
			return err
		}
	}
	for _, c := range s.followUps() {
		if err := s.apply(ctx, c); err != nil {
			return err
		}
	}
	return s.finish(ctx)
}

// exclusive reports whether someone else can take the resource's name, or the properties that identify it.
func (s *Step) exclusive() bool {
	return s.h.t.Unique || s.h.t.Name.identifies() && s.State.Private[generatedName] == ""
}

// createOnce creates the resource, or adopts the one that an earlier attempt created.
func (s *Step) createOnce(ctx context.Context) error {
	t := &s.h.t
	exclusive := s.exclusive()
	if exclusive {
		unlock, err := s.h.claims.lock(ctx, s)
		if err != nil {
			return err
		}
		defer unlock()
	}
	var err error
	switch {
	case exclusive && s.State.Private[verifiedAbsent] != s.Token:
		err = s.verifyAbsent(ctx)
	case s.Resumed && !exclusive && !t.Repeatable:
		s.Out, err = s.describe(provider.WithRecovery(ctx), t.Find)
	case s.Resumed:
		s.Out, err = s.describe(ctx, s.h.t.Find)
	}
	found := s.Out != nil
	if err == nil && !found {
		s.Out, err = s.runCreate(ctx)
	}
	// A step that began without Service may have made further calls before it saved the ID.
	own := true
	verifiable := found && exclusive && s.State.Private[savesID] != ""
	if verifiable {
		own, err = s.createdByStep(ctx)
	}
	if err != nil {
		return err
	}
	if !own || exclusive && !s.h.claims.take(s, found) {
		return s.AlreadyExists(s.id())
	}
	if verifiable && t.Valuable && s.marker() == nil {
		s.State.MarkUnproven()
	}
	s.State.PhysicalID = s.id()
	if s.State.PhysicalID == "" {
		return provider.Failf("The service returned no identifier for resource %s.", s.LogicalID)
	}
	// A resumed step may have received a resource that an earlier release created without system tags.
	if t.Tags.SystemOnCreate && s.Service != nil && !s.Resumed && !exclusive && !t.Tags.Marker {
		s.State.Private[systemTags] = tagsSet
	}
	delete(s.State.Private, verifiedAbsent)
	delete(s.State.Private, savesID)
	s.record()
	return nil
}

func (s *Step) verifyAbsent(ctx context.Context) error {
	existing, err := s.describe(ctx, s.h.t.Find)
	if err != nil {
		return err
	}
	if existing == nil {
		s.State.Private[verifiedAbsent] = s.Token
		if s.Service != nil {
			s.State.Private[savesID] = "true"
			s.chooseMarker()
		}
		return s.Save(ctx)
	}
	s.Out = existing
	if s.h.t.Name.identifies() {
		return s.AlreadyExists(s.Text("${name}"))
	}
	return s.AlreadyExists(cmp.Or(s.id(), s.LogicalID))
}

// AlreadyExists returns the failure for a resource that the stack did not create.
func (s *Step) AlreadyExists(identifier string) error {
	return provider.Failf("Resource of type '%s' with identifier '%s' already exists.", s.h.typeName, identifier)
}

// followUps returns the update calls that a creation needs.
func (s *Step) followUps() []Call {
	t := &s.h.t
	used := s.consumed(t.Create)
	used.add(s.accepted())
	used.markWhole(t.identifying()...)
	remaining := used.missed("", nil, s.Properties)
	var calls []Call
	for _, c := range t.Updates {
		if !c.OnCreate && len(remaining) == 0 {
			continue
		}
		// Several calls may share a property, so each is compared with Create alone.
		both := s.consumed(c)
		both.add(used)
		if c.OnCreate || !slices.Equal(both.missed("", nil, s.Properties), remaining) {
			calls = append(calls, c)
		}
	}
	return calls
}

func (s *Step) lookUp(ctx context.Context) error {
	if s.h.t.Lookups == nil {
		return nil
	}
	return s.h.t.Lookups(ctx, s)
}

// finish ends a creation or an update.
func (s *Step) finish(ctx context.Context) error {
	if _, fromResult := s.record(); fromResult && s.stale {
		if err := s.Refresh(ctx); err != nil {
			return err
		}
	}
	if err := s.lookUp(ctx); err != nil {
		return err
	}
	if s.h.t.After == nil {
		return nil
	}
	return s.h.t.After(ctx, s)
}
