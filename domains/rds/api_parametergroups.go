package rds

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

func (g *group) parameterView(call *aws.Call) *api.DBParameterGroup {
	return &api.DBParameterGroup{DBParameterGroupName: &g.Name, DBParameterGroupFamily: &g.Family,
		DBParameterGroupArn: new(parameterGroups.arn(call, g.Name)), Description: &g.Description}
}

// CreateDBParameterGroup creates a group with the defaults of a family.
func (s *Service) CreateDBParameterGroup(ctx context.Context, call *aws.Call,
	in *api.CreateDBParameterGroupMessage) (*api.CreateDBParameterGroupResult, error) {
	g := &group{Family: strings.ToLower(value(in.DBParameterGroupFamily))}
	err := s.createGroup(ctx, call, parameterGroups, g, in.DBParameterGroupName, in.Description, in.Tags)
	return &api.CreateDBParameterGroupResult{DBParameterGroup: g.parameterView(call)}, err
}

// DescribeDBParameterGroups lists the groups, with the default ones.
func (s *Service) DescribeDBParameterGroups(ctx context.Context, call *aws.Call,
	in *api.DescribeDBParameterGroupsMessage) (*api.DBParameterGroupsMessage, error) {
	q := query{value(in.DBParameterGroupName), in.Filters, in.MaxRecords, in.Marker}
	page, next, err := listGroups(ctx, s, call, parameterGroups, q, (*group).parameterView)
	return &api.DBParameterGroupsMessage{DBParameterGroups: page, Marker: next}, err
}

// DescribeDBParameters lists a group's parameters.
func (s *Service) DescribeDBParameters(ctx context.Context, call *aws.Call,
	in *api.DescribeDBParametersMessage) (*api.DBParameterGroupDetails, error) {
	q := query{value(in.DBParameterGroupName), in.Filters, in.MaxRecords, in.Marker}
	page, next, err := s.listParameters(ctx, call, parameterGroups, in.Source, q)
	return &api.DBParameterGroupDetails{Parameters: page, Marker: next}, err
}

// ModifyDBParameterGroup sets parameters for the group's instances.
func (s *Service) ModifyDBParameterGroup(ctx context.Context, call *aws.Call,
	in *api.ModifyDBParameterGroupMessage) (*api.DBParameterGroupNameMessage, error) {
	g, err := s.editGroup(ctx, call, parameterGroups, in.DBParameterGroupName,
		func(c *change, g *group) error { return c.setParameters(g, in.Parameters) })
	return &api.DBParameterGroupNameMessage{DBParameterGroupName: &g.Name}, err
}

// ResetDBParameterGroup returns parameters to their defaults: dynamic ones at once.
func (s *Service) ResetDBParameterGroup(ctx context.Context, call *aws.Call,
	in *api.ResetDBParameterGroupMessage) (*api.DBParameterGroupNameMessage, error) {
	g, err := s.editGroup(ctx, call, parameterGroups, in.DBParameterGroupName,
		func(_ *change, g *group) error { return g.resetParameters(in.Parameters, in.ResetAllParameters) })
	return &api.DBParameterGroupNameMessage{DBParameterGroupName: &g.Name}, err
}

// DeleteDBParameterGroup deletes a group without instances.
func (s *Service) DeleteDBParameterGroup(ctx context.Context, call *aws.Call,
	in *api.DeleteDBParameterGroupMessage) (*none, error) {
	return s.deleteGroup(ctx, call, parameterGroups, in.DBParameterGroupName)
}

func (g *group) clusterView(call *aws.Call) *api.DBClusterParameterGroup {
	return &api.DBClusterParameterGroup{DBClusterParameterGroupName: &g.Name, DBParameterGroupFamily: &g.Family,
		DBClusterParameterGroupArn: new(clusterGroups.arn(call, g.Name)), Description: &g.Description}
}

// CreateDBClusterParameterGroup creates a group with the defaults of a family.
func (s *Service) CreateDBClusterParameterGroup(ctx context.Context, call *aws.Call,
	in *api.CreateDBClusterParameterGroupMessage) (*api.CreateDBClusterParameterGroupResult, error) {
	g := &group{Family: strings.ToLower(value(in.DBParameterGroupFamily))}
	err := s.createGroup(ctx, call, clusterGroups, g, in.DBClusterParameterGroupName, in.Description, in.Tags)
	return &api.CreateDBClusterParameterGroupResult{DBClusterParameterGroup: g.clusterView(call)}, err
}

// DescribeDBClusterParameterGroups lists the groups, with the default ones.
func (s *Service) DescribeDBClusterParameterGroups(ctx context.Context, call *aws.Call,
	in *api.DescribeDBClusterParameterGroupsMessage) (*api.DBClusterParameterGroupsMessage, error) {
	q := query{value(in.DBClusterParameterGroupName), in.Filters, in.MaxRecords, in.Marker}
	page, next, err := listGroups(ctx, s, call, clusterGroups, q, (*group).clusterView)
	return &api.DBClusterParameterGroupsMessage{DBClusterParameterGroups: page, Marker: next}, err
}

// DescribeDBClusterParameters lists a group's parameters.
func (s *Service) DescribeDBClusterParameters(ctx context.Context, call *aws.Call,
	in *api.DescribeDBClusterParametersMessage) (*api.DBClusterParameterGroupDetails, error) {
	q := query{value(in.DBClusterParameterGroupName), in.Filters, in.MaxRecords, in.Marker}
	page, next, err := s.listParameters(ctx, call, clusterGroups, in.Source, q)
	return &api.DBClusterParameterGroupDetails{Parameters: page, Marker: next}, err
}

// ModifyDBClusterParameterGroup sets parameters for the group's clusters.
func (s *Service) ModifyDBClusterParameterGroup(ctx context.Context, call *aws.Call,
	in *api.ModifyDBClusterParameterGroupMessage) (*api.DBClusterParameterGroupNameMessage, error) {
	g, err := s.editGroup(ctx, call, clusterGroups, in.DBClusterParameterGroupName,
		func(c *change, g *group) error { return c.setParameters(g, in.Parameters) })
	return &api.DBClusterParameterGroupNameMessage{DBClusterParameterGroupName: &g.Name}, err
}

// ResetDBClusterParameterGroup returns parameters to their defaults: dynamic ones at once.
func (s *Service) ResetDBClusterParameterGroup(ctx context.Context, call *aws.Call,
	in *api.ResetDBClusterParameterGroupMessage) (*api.DBClusterParameterGroupNameMessage, error) {
	g, err := s.editGroup(ctx, call, clusterGroups, in.DBClusterParameterGroupName,
		func(_ *change, g *group) error { return g.resetParameters(in.Parameters, in.ResetAllParameters) })
	return &api.DBClusterParameterGroupNameMessage{DBClusterParameterGroupName: &g.Name}, err
}

// DeleteDBClusterParameterGroup deletes a group without clusters.
func (s *Service) DeleteDBClusterParameterGroup(ctx context.Context, call *aws.Call,
	in *api.DeleteDBClusterParameterGroupMessage) (*none, error) {
	return s.deleteGroup(ctx, call, clusterGroups, in.DBClusterParameterGroupName)
}

// DescribeEngineDefaultParameters lists the parameters of a family.
func (s *Service) DescribeEngineDefaultParameters(ctx context.Context, call *aws.Call,
	in *api.DescribeEngineDefaultParametersMessage) (*api.DescribeEngineDefaultParametersResult, error) {
	r, ok := s.releases().OfFamily(value(in.DBParameterGroupFamily))
	if !ok {
		return nil, invalid("A family is an engine and its major version; this cloud supports %s.", s.releases())
	}
	q := query{defaultGroup(parameterGroups, r).Name, in.Filters, in.MaxRecords, in.Marker}
	page, next, err := s.listParameters(ctx, call, parameterGroups, nil, q)
	return &api.DescribeEngineDefaultParametersResult{
		EngineDefaults: &api.EngineDefaults{DBParameterGroupFamily: in.DBParameterGroupFamily, Parameters: page, Marker: next},
	}, err
}
