package instance

import (
	"cmp"
	"context"
	"errors"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// The credit options of burstable instances, which Terraform sets and reads. Credits are not metered: with either
// option, an instance can use its vCPUs fully.
const (
	standardCredits  = "standard"
	unlimitedCredits = "unlimited"
)

const codeNoCredits = "InstanceCreditSpecification.NotSupported"

func setCredits(i *ec2api.Instance, credits string) error {
	if credits != standardCredits && credits != unlimitedCredits {
		return aws.Errorf("InvalidCpuCredits.Malformed", "The CpuCredits value must be standard or unlimited.")
	}
	if i.CPUCredits == "" {
		return aws.Errorf(codeNoCredits, "The instance type %s is not burstable and has no CPU credits.", i.Type)
	}
	i.CPUCredits = credits
	return nil
}

// DescribeInstanceCreditSpecifications lists the credit option of the named instances, or all unlimited instances.
func (s *Service) DescribeInstanceCreditSpecifications(ctx context.Context, call *aws.Call,
	in *api.DescribeInstanceCreditSpecificationsRequest) (*api.DescribeInstanceCreditSpecificationsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	named, err := v.namedInstances(in.InstanceIds)
	if err != nil {
		return nil, err
	}
	type item = api.InstanceCreditSpecification
	all := []item{}
	for _, i := range named {
		if len(in.InstanceIds)+len(in.Filters) > 0 || i.CPUCredits == unlimitedCredits {
			all = append(all, item{InstanceId: new(i.ID), CpuCredits: new(cmp.Or(i.CPUCredits, standardCredits))})
		}
	}
	l := resource.Listing[item]{
		Operation: api.OpDescribeInstanceCreditSpecifications,
		Param:     "instanceIds",
		Missing:   core.InstanceKind().Missing,
		ID:        func(i *item) string { return *i.InstanceId },
		Members:   "instance-id=InstanceId",
	}
	query := core.Query{IDs: in.InstanceIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.DescribeInstanceCreditSpecificationsResult{InstanceCreditSpecifications: page, NextToken: next}, err
}

// ModifyInstanceCreditSpecification sets the credit option of instances, and reports the result for each.
func (s *Service) ModifyInstanceCreditSpecification(ctx context.Context, call *aws.Call,
	in *api.ModifyInstanceCreditSpecificationRequest) (*api.ModifyInstanceCreditSpecificationResult, error) {
	if n := len(in.InstanceCreditSpecifications); n == 0 || n > core.BatchSize {
		return nil, aws.Errorf("InvalidParameterValue", "A request must specify 1 to %d instances.", core.BatchSize)
	}
	return update(ctx, s, call, func(c *change) (*api.ModifyInstanceCreditSpecificationResult, error) {
		done := []api.SuccessfulInstanceCreditSpecificationItem{}
		failed := []api.UnsuccessfulInstanceCreditSpecificationItem{}
		for _, spec := range in.InstanceCreditSpecifications {
			i, err := core.Edit[ec2api.Instance](c.Change, spec.InstanceId)
			if err == nil && i.Ended() {
				err = core.IncorrectInstanceState(i, "running or stopped")
			} else if err == nil {
				err = setCredits(i, resource.Value(spec.CpuCredits))
			}
			switch refusal, ok := errors.AsType[*aws.Error](err); {
			case err == nil:
				c.Put(i)
				done = append(done, api.SuccessfulInstanceCreditSpecificationItem{InstanceId: spec.InstanceId})
			case !ok || refusal.Code == "InvalidCpuCredits.Malformed":
				return nil, err
			default:
				failed = append(failed, api.UnsuccessfulInstanceCreditSpecificationItem{
					InstanceId: spec.InstanceId,
					Error: &api.UnsuccessfulInstanceCreditSpecificationItemError{
						Code:    &refusal.Code,
						Message: &refusal.Message,
					},
				})
			}
		}
		return &api.ModifyInstanceCreditSpecificationResult{
			SuccessfulInstanceCreditSpecifications:   done,
			UnsuccessfulInstanceCreditSpecifications: failed,
		}, nil
	})
}
