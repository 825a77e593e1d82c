package apigateway

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/apigateway/spec"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxDeployments limits the deployments of an API that clients create.
	maxDeployments = 50
	// keptAutoDeployments is how many automatic deployments that no stage uses are kept for a rollback.
	keptAutoDeployments = 5
)

func describeDeployment(d *deployment) api.Deployment {
	return api.Deployment{
		DeploymentId:     &d.ID,
		AutoDeployed:     &d.Automatic,
		CreatedDate:      &d.Created,
		Description:      d.Description,
		DeploymentStatus: new(api.DeploymentStatusDeployed),
	}
}

func newDeployment(snap *records.Snapshot, a *httpAPI) *deployment {
	d := &deployment{API: a.ID, Definition: a.Definition}
	d.Head = resource.Head{Account: a.Account, ID: spec.NewID(10), Created: now()}
	if earlier := deploymentsOf(snap, a.ID); len(earlier) > 0 {
		d.Serial = earlier[0].Serial + 1
	}
	return d
}

func stageUsing(snap *records.Snapshot, d *deployment) *stage {
	for _, st := range stagesOf(snap, d.API) {
		if resource.Value(st.Settings.DeploymentId) == d.ID {
			return st
		}
	}
	return nil
}

// autoDeploy deploys an API to its stages with AutoDeploy, and deletes old automatic deployments.
func autoDeploy(tx *records.Tx, a *httpAPI) {
	snap := tx.Snapshot(a.Account)
	stages := slices.DeleteFunc(stagesOf(snap, a.ID), func(st *stage) bool {
		neverDeployed := st.Settings.DeploymentId == nil && len(a.Definition.Routes) == 0
		return !*st.Settings.AutoDeploy || neverDeployed
	})
	if len(stages) == 0 {
		return
	}
	d := newDeployment(snap, a)
	d.Automatic = true
	d.Description = new("Automatic deployment triggered by changes to the Api configuration")
	tx.Put(d)
	for _, st := range stages {
		deployTo(tx, st, d)
	}
	snap = tx.Snapshot(a.Account)
	unused := slices.DeleteFunc(deploymentsOf(snap, a.ID), func(d *deployment) bool {
		return !d.Automatic || stageUsing(snap, d) != nil
	})
	for _, old := range unused[min(keptAutoDeployments, len(unused)):] {
		tx.Delete(old)
	}
}

func deployTo(tx *records.Tx, st *stage, d *deployment) {
	deployed := *st
	deployed.Settings.DeploymentId = &d.ID
	deployed.Settings.LastUpdatedDate = &d.Created
	deployed.Settings.LastDeploymentStatusMessage = new("Successfully deployed stage with deployment ID '" + d.ID + "'")
	tx.Put(&deployed)
}

// CreateDeployment captures an API's definition and, with a StageName, deploys it.
func (s *Service) CreateDeployment(
	ctx context.Context, call *aws.Call, in *api.CreateDeploymentRequest,
) (*api.CreateDeploymentResponse, error) {
	if err := spec.CheckLength("Description", in.Description, 1024); err != nil {
		return nil, err
	}
	var d *deployment
	err := s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		a, err := findAPI(snap, *in.ApiId)
		if err != nil {
			return err
		}
		if len(a.Definition.Routes) == 0 {
			return spec.Invalid("Unable to deploy API because no routes exist in this API")
		}
		manual := slices.DeleteFunc(deploymentsOf(snap, a.ID), func(d *deployment) bool { return d.Automatic })
		if len(manual) >= maxDeployments {
			return spec.LimitExceeded("Deployments for this API", maxDeployments)
		}
		if err := checkRoom(snap); err != nil {
			return err
		}
		d = newDeployment(snap, a)
		d.Description = in.Description
		tx.Put(d)
		if resource.Value(in.StageName) == "" {
			return nil
		}
		st, err := findStage(snap, a.ID, *in.StageName)
		if err != nil {
			return spec.Invalid("Stage %s does not exist.", resource.Clip(*in.StageName))
		}
		deployTo(tx, st, d)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return new(api.CreateDeploymentResponse(describeDeployment(d))), nil
}

// GetDeployment describes a deployment.
func (s *Service) GetDeployment(
	ctx context.Context, call *aws.Call, in *api.GetDeploymentRequest,
) (*api.GetDeploymentResponse, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	d, err := findDeployment(snap, *in.ApiId, *in.DeploymentId)
	if err != nil {
		return nil, err
	}
	return new(api.GetDeploymentResponse(describeDeployment(d))), nil
}

// GetDeployments lists the deployments of an API.
func (s *Service) GetDeployments(
	ctx context.Context, call *aws.Call, in *api.GetDeploymentsRequest,
) (*api.GetDeploymentsResponse, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	if _, err := findAPI(snap, *in.ApiId); err != nil {
		return nil, err
	}
	var all []api.Deployment
	for _, d := range deploymentsOf(snap, *in.ApiId) {
		all = append(all, describeDeployment(d))
	}
	items, next, err := page(s, call, in, all, func(d api.Deployment) *string { return d.DeploymentId })
	return &api.GetDeploymentsResponse{Items: items, NextToken: next}, err
}

// UpdateDeployment changes a deployment's description.
func (s *Service) UpdateDeployment(
	ctx context.Context, call *aws.Call, in *api.UpdateDeploymentRequest,
) (*api.UpdateDeploymentResponse, error) {
	if err := spec.CheckLength("Description", in.Description, 1024); err != nil {
		return nil, err
	}
	var updated deployment
	err := s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		d, err := findDeployment(snap, *in.ApiId, *in.DeploymentId)
		if err != nil {
			return err
		}
		updated = *d
		if in.Description != nil {
			updated.Description = in.Description
		}
		tx.Put(new(updated))
		return nil
	})
	return new(api.UpdateDeploymentResponse(describeDeployment(&updated))), err
}

// DeleteDeployment deletes a deployment that no stage uses.
func (s *Service) DeleteDeployment(
	ctx context.Context, call *aws.Call, in *api.DeleteDeploymentRequest,
) (*none, error) {
	return &none{}, s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		d, err := findDeployment(snap, *in.ApiId, *in.DeploymentId)
		if err != nil {
			return err
		}
		if st := stageUsing(snap, d); st != nil {
			return spec.Invalid("Active stages pointing to this deployment must be moved or deleted: %s",
				*st.Settings.StageName)
		}
		tx.Delete(d)
		return nil
	})
}
