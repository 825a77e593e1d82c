package mapping

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/template"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// tagsBeforeImport is the key of State.Private with the earlier values of the tags that an import sets, as a JSON
// object. A tag that did not exist is null.
const tagsBeforeImport = "mapping.tagsBeforeImport"

// Identifiers implements provider.Importer.
func (h *Handler) Identifiers() []string {
	// A type with a generated Id stands for settings of other resources, and has no identity in any service.
	if h.t.NoImport || h.t.Name.Property == "Id" || !h.t.Read.declared() && !h.t.Import.declared() {
		return nil
	}
	return h.identifier()
}

// Locate implements provider.Importer.
func (h *Handler) Locate(ctx context.Context, r *provider.Request, identifier map[string]string) (err error) {
	s := h.Step(r)
	if !s.canLocate(identifier) {
		return provider.ErrNotFound
	}
	s.Item = Generic(identifier)
	t := &h.t
	if t.Name.Property != "" && isEmpty(Get(s.Properties, t.Name.Property)) {
		if err := s.learnName(ctx, identifier); err != nil {
			return err
		}
	}
	switch {
	case t.Import.declared():
		s.Out, err = s.describe(ctx, t.Import)
	case t.Unique || t.Name.identifies():
		// Later calls address the resource by its properties, so these must lead to it.
		s.Out, err = s.describe(ctx, t.Find)
	default:
		s.assume(identifier)
		s.Out, err = s.describe(ctx, t.Read)
	}
	if err != nil {
		return err
	}
	if s.Out == nil {
		return provider.ErrNotFound
	}
	assumed := s.State.PhysicalID
	s.State.PhysicalID = ""
	s.State.PhysicalID = cmp.Or(s.id(), assumed)
	s.record()
	if err := s.Refresh(ctx); err != nil {
		return err
	}
	if err := s.checkIdentifier(identifier); err != nil {
		return err
	}
	if err := s.checkAccount(); err != nil {
		return err
	}
	return s.lookUp(ctx)
}

// checkAccount fails if a name, which may be an ARN, has led to a resource that another account shares.
func (s *Step) checkAccount() error {
	if !s.h.t.Name.identifies() {
		return nil
	}
	for _, id := range []string{s.State.PhysicalID, s.Text("${name}"), Text(s.State.Attributes["Arn"])} {
		if arn, err := aws.ParseARN(id); err == nil && arn.Account != "" && arn.Account != s.Stack.Account {
			return provider.Failf("%s belongs to another account.", id)
		}
	}
	return nil
}

// canLocate reports whether the identifier and the known properties determine one resource.
func (s *Step) canLocate(identifier map[string]string) bool {
	t := &s.h.t
	for _, path := range slices.Concat(t.identifying(), s.triggers(t.Find), propertiesIn(t.Find.Result)) {
		if !template.IsKnown(Get(s.Properties, path)) {
			return false // it depends on a resource that does not exist yet
		}
	}
	if len(identifier) > 0 {
		return true
	}
	if t.Name.identifies() {
		return !isEmpty(Get(s.Properties, t.Name.Property))
	}
	unset := func(name string) bool { return s.Properties[name] == nil }
	return t.Unique || !slices.ContainsFunc(s.h.identifier(), unset)
}

// ownID returns the part of an identifier that the service has assigned, or else its first part.
func (s *Step) ownID(identifier map[string]string) string {
	names := s.h.identifier()
	assigned := slices.IndexFunc(names, func(name string) bool { return !slices.Contains(s.h.properties(), name) })
	return identifier[names[max(assigned, 0)]]
}

// assume fills the state from an identifier, as far as Read needs it.
func (s *Step) assume(identifier map[string]string) {
	for name, value := range identifier {
		if slices.Contains(s.h.attributes(), name) {
			s.State.Attributes[name] = value
		}
	}
	s.Out = Generic(identifier)
	s.State.PhysicalID = cmp.Or(s.id(), s.ownID(identifier))
}

// learnName treats the actual name of a resource whose template states none like a generated one.
func (s *Step) learnName(ctx context.Context, identifier map[string]string) error {
	t := &s.h.t
	name := identifier[t.Name.Property]
	if name == "" {
		id := s.ownID(identifier)
		name = id[strings.LastIndexAny(id, "/:#")+1:]
		byID := s.fork()
		byID.State.PhysicalID = id
		Set(byID.Properties, t.Name.Property, name)
		read := t.Read
		if t.Import.declared() {
			read = t.Import
		}
		out, err := byID.describe(ctx, read)
		if err != nil && !isRejection(err) { // not every type is read by its identifier
			return err
		}
		byID.Out = out
		actual, _ := byID.inverse(out, t.Name.Property, t.Name.Property)
		if query := t.Drift[t.Name.Property].Result; query != "" && out != nil {
			actual, _ = byID.query(out, query) // without a result, the end of the ID is the name
		}
		name = cmp.Or(Text(actual), name)
	}
	s.State.Private[generatedName] = name
	Set(s.Properties, t.Name.Property, name)
	return nil
}

// checkIdentifier fails if the properties have led to another resource than the identifier names.
func (s *Step) checkIdentifier(identifier map[string]string) error {
	for _, name := range sortedKeys(identifier) {
		actual, _ := lookup(s.Out, name)
		known := append(strings.Split(s.State.PhysicalID, "|"), s.State.PhysicalID, Text(actual),
			Text(s.State.Attributes[name]), Text(s.Properties[name]))
		given := identifier[name]
		matches := func(value string) bool {
			return value == given || s.h.t.Name.Lower && value == strings.ToLower(given) || samePath(value, given)
		}
		if !slices.ContainsFunc(known, matches) {
			return provider.Failf("The template's properties describe %s, whose %s is not %s.",
				s.State.PhysicalID, name, given)
		}
	}
	return nil
}

// samePath reports whether two URLs name one resource. A queue's URL has whichever host its client called.
func samePath(a, b string) bool {
	path := func(text string) string {
		if u, err := url.Parse(text); err == nil && u.Host != "" {
			return strings.Trim(u.Path, "/")
		}
		return ""
	}
	return path(a) != "" && path(a) == path(b)
}

// Adopt implements provider.Importer.
func (h *Handler) Adopt(ctx context.Context, r *provider.Request) error {
	s := h.Step(r)
	if !h.t.Tags.Add.declared() {
		return nil
	}
	own := TagMap(Get(s.Properties, h.t.Tags.Property))
	tags := maps.Clone(r.Tags)
	maps.DeleteFunc(tags, func(key, _ string) bool { return own[key] != nil })
	// Policies can grant access by system tags, so only a caller who may tag the resource can change them.
	probing := len(tags) == 0
	if probing && !s.needsSystemTags() {
		return nil
	}
	if probing {
		tags = map[string]string{MarkerTag: r.Token}
	} else if err := s.rememberTags(ctx, tags); err != nil {
		return err
	}
	caller := s.fork()
	err := caller.prepareTagging(ctx, tags)
	if err == nil {
		_, err = caller.Run(ctx, h.t.Tags.Add)
	}
	if probing && isRejection(err) {
		r.State.Private[systemTags] = tagsSkipped
		return nil
	}
	if err != nil {
		return err
	}
	return s.setSystemTags(ctx)
}

// Disown implements provider.Importer.
func (h *Handler) Disown(ctx context.Context, r *provider.Request) error {
	s := h.Step(r)
	err := s.restoreTags(ctx)
	if r.State.Private[systemTags] != tagsSet || r.Service == nil {
		return err
	}
	return errors.Join(err, s.replaceSystemTags(ctx, nil))
}

// rememberTags saves the current values of the given tags, once, if the stack may read them.
func (s *Step) rememberTags(ctx context.Context, tags map[string]string) error {
	if s.State.Private[tagsBeforeImport] != "" {
		return nil
	}
	reader := s.fork()
	if err := reader.Refresh(ctx); err != nil {
		return err
	}
	value, readable, err := reader.readProperty(ctx, s.h.t.Tags.Property)
	if err != nil && !isRejection(err) {
		return err
	}
	if err != nil || !readable {
		return nil
	}
	actual := TagMap(value)
	before := map[string]any{}
	for key := range tags {
		before[key] = actual[key]
	}
	s.State.Private[tagsBeforeImport] = toJSON(before)
	return s.Save(ctx)
}

// restoreTags returns the tags that an import has set to their earlier values.
func (s *Step) restoreTags(ctx context.Context) error {
	saved := s.State.Private[tagsBeforeImport]
	if saved == "" {
		return nil
	}
	var before map[string]*string
	if err := json.Unmarshal([]byte(saved), &before); err != nil {
		return err
	}
	caller := s.fork()
	if err := caller.prepareTagging(ctx, nil); err != nil {
		return err
	}
	caller.PreviousTags = maps.Clone(caller.Tags)
	for key, value := range before {
		caller.PreviousTags[key] = s.Tags[key]
		delete(caller.Tags, key)
		if value != nil {
			caller.Tags[key] = *value
		}
	}
	return caller.updateTags(ctx)
}
