package eks

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// keptUpdates is how many updates of a resource stay listed.
const keptUpdates = 50

func (u *update) describe() *api.Update {
	return &api.Update{
		Id: &u.Name, Type: &u.Type, Status: &u.Status, CreatedAt: &u.Created, Params: u.Params,
		Errors: mapped(u.Issues, func(i issue) api.ErrorDetail { return api.ErrorDetail{ErrorCode: &i.Code, ErrorMessage: &i.Message} }),
	}
}

// note adds a parameter unless v is nil. What is no string is shown as JSON.
func (u *update) note(param string, v any) {
	encoded, _ := json.Marshal(v) // members of a request
	text := string(encoded)
	if text != "null" {
		_ = json.Unmarshal(encoded, &text)
		u.Params = append(u.Params, api.UpdateParam{Type: &param, Value: new(fmt.Sprintf("%.*s", maxConfiguration, text))})
	}
}

func updatesOf(now *records.Snapshot, cluster, target string) []*update {
	return filtered(within[update](now, cluster), func(u *update) bool { return u.Target == target })
}

// startUpdate records an update. apply describes it and returns the changed resource, which is updating until the
// reconciler has carried the change out.
func (s *Service) startUpdate(ctx context.Context, call *aws.Call, cluster *string, o origin,
	apply func(*change, *update) (record, error)) (*api.Update, error) {
	u, err := actOn(ctx, s, call, cluster, func(c *change) (*update, error) {
		if made, err := earlier[update](c, o); made != nil || err != nil {
			return made, err
		}
		u := &update{entity: entity{Name: resource.NewUUID(), Status: api.UpdateStatusInProgress}, Params: []api.UpdateParam{}}
		if err := c.begin(u, o); err != nil {
			return nil, err
		}
		target, err := apply(c, u)
		if err != nil {
			return nil, err
		}
		u.Target = target.base().ID
		if old := updatesOf(c.now(), c.cluster.ID, u.Target); len(old) >= keptUpdates {
			c.Delete(old[0])
		}
		if u.Status == api.UpdateStatusInProgress {
			target.base().Status = updating
		}
		c.save(target)
		c.save(u)
		return u, nil
	})
	if err != nil {
		return nil, err
	}
	return u.describe(), nil
}

// finishUpdates ends those of a resource that are in progress.
func (c *change) finishUpdates(target *entity, status string, faults ...issue) {
	for _, u := range updatesOf(c.now(), c.cluster.ID, target.ID) {
		if u.Status == api.UpdateStatusInProgress {
			u = records.Edit[update](c.Tx, u.Account, u.ID)
			u.Status, u.Issues = status, faults
			c.Put(u)
		}
	}
}

// discard deletes a resource with its updates.
func (c *change) discard(r record) {
	for _, u := range updatesOf(c.now(), c.cluster.ID, r.base().ID) {
		c.Delete(u)
	}
	c.Delete(r)
}

// updates returns those of a node group, else of an add-on, else of the cluster.
func (s *Service) updates(ctx context.Context, call *aws.Call, cluster, group, addonName, capability *string) ([]*update, error) {
	v, err := s.view(ctx, call, cluster)
	var target record = v.cluster
	switch {
	case err != nil:
	case capability != nil:
		err = unsupported("capabilities")
	case value(group) != "":
		target, err = find[nodegroup](v.Snapshot, v.cluster.ID, group)
	case value(addonName) != "":
		target, err = find[addon](v.Snapshot, v.cluster.ID, addonName)
	}
	if err != nil {
		return nil, err
	}
	return updatesOf(v.Snapshot, v.cluster.ID, target.base().ID), nil
}

// DescribeUpdate tells how far an update has come.
func (s *Service) DescribeUpdate(ctx context.Context, call *aws.Call,
	in *api.DescribeUpdateRequest) (*api.DescribeUpdateResponse, error) {
	all, err := s.updates(ctx, call, in.Name, in.NodegroupName, in.AddonName, in.CapabilityName)
	if err != nil {
		return nil, err
	}
	for _, u := range all {
		if u.Name == *in.UpdateId {
			return &api.DescribeUpdateResponse{Update: u.describe()}, nil
		}
	}
	return nil, missing(kindUpdate, *in.UpdateId)
}

// ListUpdates lists the recent updates of a resource.
func (s *Service) ListUpdates(ctx context.Context, call *aws.Call, in *api.ListUpdatesRequest) (*api.ListUpdatesResponse, error) {
	all, err := s.updates(ctx, call, in.Name, in.NodegroupName, in.AddonName, in.CapabilityName)
	if err != nil {
		return nil, err
	}
	filters := []*string{in.Name, in.NodegroupName, in.AddonName}
	ids, next, err := pageOfNames(s, call, paging{api.OpListUpdates, in.MaxResults, in.NextToken, filters}, all)
	return &api.ListUpdatesResponse{UpdateIds: ids, NextToken: next}, err
}
