package rds

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	immediate     = "immediate"
	pendingReboot = "pending-reboot"
	// maxParameters is how many one call may change.
	maxParameters = 20
)

// sameOnAllInstances are the parameters that the supervisor manages and whose default the catalog knows.
var sameOnAllInstances = []string{catalog.ExtensionsParameter, catalog.LogicalReplication, catalog.PreloadLibraries}

// changeParameters sets parameters of a group, or resets them: all of them or, after a refusal, none.
func (g *group) changeParameters(asked []api.Parameter, reset bool) error {
	if len(asked) == 0 || len(asked) > maxParameters {
		return invalid("A request must change 1 to %d parameters.", maxParameters)
	}
	if g.Values == nil {
		g.Values = map[string]setting{}
	}
	for _, a := range asked {
		name := strings.ToLower(value(a.ParameterName))
		p, known := catalog.Parameters(g.Family)[name]
		_, isSet := g.Values[name]
		switch method := value(a.ApplyMethod); {
		case reset && isSet: // also one that the family does not have
			delete(g.Values, name)
		case name == "wal_level" && known:
			return invalid("The parameter wal_level cannot be modified. Set %s to 1 instead.",
				catalog.LogicalReplication)
		case !known:
			return invalid("Could not find parameter with name: %s", resource.Clip(value(a.ParameterName)))
		case !p.Modifiable:
			return invalid("The parameter %s cannot be modified.", p.Name)
		case reset: // it has its default already
		case method != immediate && method != pendingReboot:
			return invalid("The ApplyMethod of %s must be %s or %s.", p.Name, immediate, pendingReboot)
		case p.Static && method == immediate:
			return conflicting("cannot use immediate apply method for static parameter %s", p.Name)
		case a.ParameterValue == nil || !p.Accepts(*a.ParameterValue):
			return invalid("Invalid parameter value: %q for: %s allowed values are: %s",
				resource.Clip(value(a.ParameterValue)), p.Name, cmp.Or(p.Allowed(), "one short line of text, without paths"))
		default:
			g.Values[p.Name] = setting{*a.ParameterValue, method == immediate}
		}
	}
	return nil
}

// setParameters is changeParameters for a request that sets values.
func (c *change) setParameters(g *group, asked []api.Parameter) error {
	if err := g.changeParameters(asked, false); err != nil {
		return err
	}
	for _, a := range asked {
		var err error
		switch p := catalog.Parameters(g.Family)[strings.ToLower(value(a.ParameterName))]; {
		case p.Extended:
			err = c.service.requireExtended("The parameter " + p.Name)
		case p.Name == catalog.PreloadLibraries:
			err = c.service.checkLibraries(g.Family, g.Values[p.Name].Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLibraries refuses a library that a family lacks. Only the engine can tell what an image of rds.images has.
func (s *Service) checkLibraries(family, names string) error {
	release, offered := s.releases().OfFamily(family)
	fromImage := func(r catalog.Release) bool { return r.Family() == family && r.Image != "" }
	if !offered || slices.ContainsFunc(s.releases(), fromImage) {
		return nil
	}
	allowed := catalog.Libraries(release.Major())
	for _, name := range catalog.SplitLibraries(names) {
		if slices.Contains(allowed, name) {
			continue
		}
		hint := ""
		if slices.Contains(catalog.Libraries(catalog.ExtendedMajor), name) {
			hint = ". " + name + " needs PostgreSQL " + catalog.ExtendedMajor + "."
		}
		return invalid("Invalid parameter value: %s for: %s allowed values are: %s%s",
			resource.Clip(name), catalog.PreloadLibraries, strings.Join(allowed, ","), hint)
	}
	return nil
}

func (g *group) resetParameters(asked []api.Parameter, all *bool) error {
	switch {
	case len(asked) > 0 && value(all):
		return conflicting("Specify either ResetAllParameters or parameters.")
	case len(asked) == 0 && (all == nil || *all):
		g.Values = nil
		return nil
	}
	return g.changeParameters(asked, true)
}

// parameters returns the parameters of the group's family, and any others that have a value in the group: earlier
// releases accepted one list for all versions, and users must see such a value to reset it.
func (g *group) parameters() map[string]catalog.Parameter {
	all := maps.Clone(catalog.Parameters(g.Family))
	for name := range g.Values {
		if _, known := all[name]; !known {
			all[name] = catalog.Parameter{Name: name, Type: "string",
				Description: "This engine version does not support the parameter. Reset it."}
		}
	}
	return all
}

// listParameters returns a page of the parameters of the group that q names.
func (s *Service) listParameters(ctx context.Context, call *aws.Call, n noun, source *string,
	q query) ([]api.Parameter, *string, error) {
	if !slices.Contains([]string{"", "user", "system", "engine-default"}, value(source)) {
		return nil, nil, invalid("Source must be user, system or engine-default.")
	}
	now, err := s.read(ctx, call)
	if err != nil {
		return nil, nil, err
	}
	g, err := s.group(now, n, n.name(call, &q.id))
	if err != nil {
		return nil, nil, err
	}
	var all []api.Parameter
	managed := supervisor.ManagedParameters(catalog.SoftwareOf(g.Family))
	for _, p := range g.parameters() {
		out := api.Parameter{ParameterName: &p.Name, ParameterValue: resource.Optional(p.Default), DataType: &p.Type,
			Description: resource.Optional(p.Description), AllowedValues: resource.Optional(p.Allowed()),
			IsModifiable: &p.Modifiable, Source: new("engine-default"), ApplyType: new("dynamic"), ApplyMethod: new(pendingReboot)}
		if p.Static {
			out.ApplyType = new("static")
		}
		if own, ok := g.Values[p.Name]; ok {
			if out.ParameterValue, out.Source = &own.Value, new("user"); own.Immediate {
				out.ApplyMethod = new(immediate)
			}
		} else if slices.Contains(sameOnAllInstances, p.Name) {
			out.Source = new("system")
		} else if !p.Modifiable || slices.Contains(managed, p.Name) { // the value depends on the instance
			out.ParameterValue, out.Source = nil, new("system")
		}
		if matches(source, *out.Source) {
			all = append(all, out)
		}
	}
	q.id = ""
	return list(s, call, n, q, "parameter-name=ParameterName", func(p *api.Parameter) string { return *p.ParameterName }, all)
}
