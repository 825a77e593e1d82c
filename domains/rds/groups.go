package rds

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// defaultName is that of the default VPC's subnet group, and begins those of the other default groups.
	defaultName    = "default"
	maxDescription = 1000
)

// isDefault relies on the punctuation, which names of parameter and option groups cannot otherwise have.
func isDefault(name string) bool {
	return strings.HasPrefix(name, defaultName+".") || strings.HasPrefix(name, defaultName+":")
}

// defaultGroup is a release's parameter or option group, which has no record.
func defaultGroup(n noun, r catalog.Release) *group {
	g := &group{Type: n.arnType, Name: defaultName + "." + r.Family(), Family: r.Family(),
		Description: "Default group for " + r.Family()}
	if n == optionGroups {
		g.Name = defaultName + ":" + r.Engine + "-" + strings.ReplaceAll(r.Major(), ".", "-")
	}
	return g
}

// groups returns an account's groups of a type by name, with the default ones.
func (s *Service) groups(now *records.Snapshot, n noun) map[string]*group {
	all := s.defaultGroups(n)
	for g := range records.Each[group](now) {
		if g.Type == n.arnType {
			all[g.Name] = g
		}
	}
	return all
}

func (s *Service) defaultGroups(n noun) map[string]*group {
	all := map[string]*group{}
	for _, r := range s.releases() {
		if g := defaultGroup(n, r); n != subnetGroups && (n != clusterGroups || r.Engine == catalog.Aurora) {
			all[g.Name] = g
		}
	}
	return all
}

func (s *Service) group(now *records.Snapshot, n noun, name string) (*group, error) {
	if g := cmp.Or(findGroup(now, n, name), s.defaultGroups(n)[name]); g != nil {
		return g, nil
	}
	return nil, n.missing(name)
}

func (g *group) describe(text *string) error {
	set(&g.Description, text)
	if d := g.Description; strings.TrimSpace(d) == "" || len(d) > maxDescription || strings.ContainsFunc(d, unicode.IsControl) {
		return invalid("The description must have 1 to %d printable characters.", maxDescription)
	}
	return nil
}

// createGroup stores a group that has its content.
func (s *Service) createGroup(ctx context.Context, call *aws.Call, n noun, g *group, name, description *string,
	tags []api.Tag) error {
	var nameErr, tagsErr error
	g.Head, g.Type = newHead(call.Account, time.Now()), n.arnType
	g.Name, nameErr = n.newName(name)
	g.Tags, tagsErr = addTags(nil, tags)
	if err := cmp.Or(nameErr, tagsErr, g.describe(description)); err != nil {
		return err
	}
	r, ok := s.releases().OfFamily(g.Family)
	if n != subnetGroups && (!ok || n == clusterGroups && r.Engine != catalog.Aurora) {
		return invalid(
			"%s is not a valid %s family. A family is an engine and its major version; this cloud supports %s.",
			resource.Clip(g.Family), n.title, s.releases())
	}
	_, err := mutate(ctx, s, call, func(c *change) (none, error) {
		if findGroup(c.account(), n, g.Name) != nil {
			return none{}, n.taken(g.Name)
		}
		c.tx.Put(g)
		return none{}, nil
	})
	return err
}

// ownGroup returns a copy of a group that the account has created.
func (c *change) ownGroup(n noun, name *string) (*group, error) {
	g, err := c.service.group(c.account(), n, n.name(c.call, name))
	if err != nil {
		return nil, err
	}
	if g.ID == "" {
		return nil, invalid("The default group %s cannot be modified or deleted.", g.Name)
	}
	return records.Edit[group](c.tx, g.Account, g.ID), nil
}

func (s *Service) editGroup(ctx context.Context, call *aws.Call, n noun, name *string,
	edit func(*change, *group) error) (group, error) {
	return mutate(ctx, s, call, func(c *change) (group, error) {
		g, err := c.ownGroup(n, name)
		if err == nil {
			err = edit(c, g)
			c.tx.Put(g)
		}
		return value(g), err
	})
}

func (s *Service) deleteGroup(ctx context.Context, call *aws.Call, n noun, name *string) (*none, error) {
	return mutate(ctx, s, call, func(c *change) (*none, error) {
		g, err := c.ownGroup(n, name)
		if err != nil {
			return nil, err
		}
		if d := records.First(c.account(), func(d *database) bool { return d.uses(n, g.Name) }); d != nil {
			return nil, aws.Errorf(n.badState, "The %s %s cannot be deleted, because %s uses it.", n.title, g.Name, d.name())
		}
		c.tx.Delete(g)
		return &none{}, nil
	})
}

func (d *database) uses(n noun, name string) bool {
	next := value(cmp.Or(d.Upgrade, d.Pending.Upgrade))
	used := map[noun][]string{subnetGroups: {d.SubnetGroup}, clusterGroups: {d.ClusterGroup, next.ClusterGroup},
		parameterGroups: {next.ParameterGroup}, optionGroups: {next.OptionGroup}}
	for _, i := range d.Instances {
		used[parameterGroups] = append(used[parameterGroups], i.ParameterGroup)
		used[optionGroups] = append(used[optionGroups], i.OptionGroup)
	}
	return slices.Contains(used[n], name)
}

// listGroups returns a page of groups. Those for which view returns nil are left out.
func listGroups[A any](ctx context.Context, s *Service, call *aws.Call, n noun, q query,
	view func(*group, *aws.Call) *A) ([]A, *string, error) {
	now, err := s.read(ctx, call)
	if err != nil {
		return nil, nil, err
	}
	q.id = n.name(call, &q.id)
	var candidates map[string]*group
	if q.id == "" {
		candidates = s.groups(now, n)
	} else if g, err := s.group(now, n, q.id); err == nil {
		candidates = map[string]*group{g.Name: g}
	}
	var all []group
	for _, g := range candidates {
		if view(g, call) != nil {
			all = append(all, *g)
		}
	}
	page, next, err := list(s, call, n, q, "", func(g *group) string { return g.Name }, all)
	out := []A{}
	for _, g := range page {
		out = append(out, *view(&g, call))
	}
	return out, next, err
}
