package rds

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// endpointsChangeable are the statuses of a cluster in which its custom endpoints can be created and modified.
var endpointsChangeable = []status{available, modifying, rebooting, failingOver, storageFull, badParameters}

// CreateDBClusterEndpoint creates a custom endpoint.
func (s *Service) CreateDBClusterEndpoint(ctx context.Context, call *aws.Call,
	in *api.CreateDBClusterEndpointMessage) (*api.DBClusterEndpoint, error) {
	if err := s.requireExtended("Custom endpoints"); err != nil {
		return nil, err
	}
	name, err := clusterEndpoints.newName(in.DBClusterEndpointIdentifier)
	if err != nil {
		return nil, err
	}
	tags, err := addTags(nil, in.Tags)
	if err != nil {
		return nil, err
	}
	return mutate(ctx, s, call, func(c *change) (*api.DBClusterEndpoint, error) {
		d, err := c.editCluster(in.DBClusterIdentifier)
		switch {
		case err != nil:
			return nil, err
		case clusterEndpoints.owner(c.account(), name) != nil:
			return nil, clusterEndpoints.taken(name)
		case len(d.Endpoints) >= maxCustomEndpoints:
			return nil, aws.Errorf(api.CodeDBClusterEndpointQuotaExceededFault,
				"A cluster can have at most %d custom endpoints.", maxCustomEndpoints)
		}
		e := &customEndpoint{ID: c.id, Name: name, Tags: tags, Creating: true}
		if err := c.setEndpoint(d, e, in.EndpointType, in.StaticMembers, in.ExcludedMembers); err != nil {
			return nil, err
		}
		d.Endpoints = append(d.Endpoints, e)
		d.save(c.tx)
		return c.viewer().customEndpoint(d, e), nil
	})
}

// ModifyDBClusterEndpoint changes a custom endpoint's type or members. Either list replaces both.
func (s *Service) ModifyDBClusterEndpoint(ctx context.Context, call *aws.Call,
	in *api.ModifyDBClusterEndpointMessage) (*api.DBClusterEndpoint, error) {
	return mutate(ctx, s, call, func(c *change) (*api.DBClusterEndpoint, error) {
		d, e, err := c.editEndpoint(in.DBClusterEndpointIdentifier)
		if err != nil {
			return nil, err
		}
		if err := c.setEndpoint(d, e, in.EndpointType, in.StaticMembers, in.ExcludedMembers); err != nil {
			return nil, err
		}
		d.save(c.tx)
		return c.viewer().customEndpoint(d, e), nil
	})
}

// DeleteDBClusterEndpoint deletes a custom endpoint. Sessions that were opened through it continue.
func (s *Service) DeleteDBClusterEndpoint(ctx context.Context, call *aws.Call,
	in *api.DeleteDBClusterEndpointMessage) (*api.DBClusterEndpoint, error) {
	return mutate(ctx, s, call, func(c *change) (*api.DBClusterEndpoint, error) {
		d, e, err := c.editEndpoint(in.DBClusterEndpointIdentifier)
		if err != nil {
			return nil, err
		}
		d.Endpoints = slices.DeleteFunc(d.Endpoints, func(other *customEndpoint) bool { return other == e })
		d.save(c.tx)
		out := c.viewer().customEndpoint(d, e)
		out.Status = new(string(deleting))
		return out, nil
	})
}

func (c *change) editEndpoint(identifier *string) (*database, *customEndpoint, error) {
	name := clusterEndpoints.name(c.call, identifier)
	found := clusterEndpoints.owner(c.account(), name)
	if found == nil {
		return nil, nil, clusterEndpoints.missing(value(identifier))
	}
	d := records.Edit[database](c.tx, found.Account, found.ID)
	return d, d.endpoint(name), nil
}

// setEndpoint applies a request's type and lists, of which nil means not specified.
func (c *change) setEndpoint(d *database, e *customEndpoint, kind *string, static, excluded []string) error {
	if err := d.want(endpointsChangeable...); err != nil {
		return err
	}
	if kind != nil {
		e.Type = strings.ToUpper(*kind)
	}
	switch {
	case e.Type != readerEndpoint && e.Type != anyEndpoint:
		return invalid("Invalid EndpointType %s. Must be READER or ANY.", resource.Clip(value(kind)))
	case len(static) > 0 && len(excluded) > 0:
		return conflicting("Specify either StaticMembers or ExcludedMembers.")
	case static == nil && excluded == nil:
		return nil
	}
	var err error
	if e.Static, err = c.memberIDs(d, static); err != nil {
		return err
	}
	e.Excluded, err = c.memberIDs(d, excluded)
	return err
}

// memberIDs returns the IDs of a cluster's instances.
func (c *change) memberIDs(d *database, names []string) ([]string, error) {
	var ids []string
	for _, name := range names {
		owner, i := findInstance(c.account(), instances.name(c.call, &name))
		switch {
		case owner == nil:
			return nil, instances.missing(name)
		case owner.ID != d.ID:
			return nil, invalid("The DB instance %s is not a member of the cluster %s.", i.Name, d.Cluster)
		case !slices.Contains(ids, i.ID):
			ids = append(ids, i.ID)
		}
	}
	return ids, nil
}

// DescribeDBClusterEndpoints lists the writer, reader and custom endpoints.
func (s *Service) DescribeDBClusterEndpoints(ctx context.Context, call *aws.Call,
	in *api.DescribeDBClusterEndpointsMessage) (*api.DBClusterEndpointMessage, error) {
	account, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	cluster := clusters.name(call, in.DBClusterIdentifier)
	name := clusterEndpoints.name(call, in.DBClusterEndpointIdentifier)
	var all []api.DBClusterEndpoint
	for d := range records.Each[database](account) {
		if !d.clustered() || !matches(&cluster, d.Cluster) {
			continue
		}
		for _, e := range (viewer{s, call, account}).endpoints(d) {
			if matches(&name, value(e.DBClusterEndpointIdentifier)) {
				all = append(all, e)
			}
		}
	}
	q := query{"", upperCaseTypes(in.Filters), in.MaxRecords, in.Marker}
	page, next, err := list(s, call, clusterEndpoints, q,
		"db-cluster-endpoint-type=EndpointType db-cluster-endpoint-custom-type=CustomEndpointType "+
			"db-cluster-endpoint-id=DBClusterEndpointIdentifier db-cluster-endpoint-status=Status",
		func(e *api.DBClusterEndpoint) string { return *e.Endpoint }, all)
	return &api.DBClusterEndpointMessage{DBClusterEndpoints: page, Marker: next}, err
}

// upperCaseTypes spells the types in filters as responses do. AWS documents them in lower case.
func upperCaseTypes(filters []api.Filter) []api.Filter {
	var out []api.Filter
	for _, f := range filters {
		if strings.HasSuffix(value(f.Name), "-type") {
			f.Values = slices.Clone(f.Values)
			for i, text := range f.Values {
				f.Values[i] = strings.ToUpper(text)
			}
		}
		out = append(out, f)
	}
	return out
}

const inactive = "inactive"

func (v viewer) endpoints(d *database) []api.DBClusterEndpoint {
	state := string(available)
	if d.closed() || d.Status.halted() || len(d.Instances) == 0 {
		state = inactive
	}
	var all []api.DBClusterEndpoint
	for kind, label := range map[string]string{writerEndpoint: writerLabel, readerEndpoint: readerLabel} {
		all = append(all, api.DBClusterEndpoint{
			DBClusterIdentifier: &d.Cluster,
			Endpoint:            new(v.service.host(d.Account, d.Cluster, label)),
			EndpointType:        &kind,
			Status:              &state,
		})
	}
	for _, e := range d.Endpoints {
		all = append(all, *v.customEndpoint(d, e))
	}
	return all
}

func (v viewer) customEndpoint(d *database, e *customEndpoint) *api.DBClusterEndpoint {
	state := string(available)
	if d.closed() || d.Status.halted() {
		state = inactive
	} else if e.Creating {
		state = string(creating)
	}
	names := func(ids []string) []string {
		found := []string{}
		for _, id := range ids {
			if i := d.instance(id); i != nil {
				found = append(found, i.Name)
			}
		}
		return found
	}
	return &api.DBClusterEndpoint{
		DBClusterEndpointIdentifier:         &e.Name,
		DBClusterEndpointResourceIdentifier: new("cluster-endpoint-" + e.ID),
		DBClusterEndpointArn:                new(clusterEndpoints.arn(v.call, e.Name)),
		DBClusterIdentifier:                 &d.Cluster,
		Endpoint:                            new(v.service.host(d.Account, e.Name, customLabel)),
		EndpointType:                        new(customType),
		CustomEndpointType:                  &e.Type,
		Status:                              &state,
		StaticMembers:                       names(e.Static),
		ExcludedMembers:                     names(e.Excluded),
	}
}
