package pipes

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	const service = api.Service
	create := aws.NewOperation(service, api.OpCreatePipe, writes, nil, s.CreatePipe)
	update := aws.NewOperation(service, api.OpUpdatePipe, writes, nil, s.UpdatePipe)
	update.CallsAsCaller = true // for the KMS key
	describe := aws.NewOperation(service, api.OpDescribePipe, reads, nil, s.DescribePipe)
	describe.CallsAsCaller = true
	return []aws.Operation{
		aws.WithPlan(create, planCreation).WithQuota(s.pipes().Use()),
		onPipe("Name", aws.WithPlan(update, planUpdate)),
		onPipe("Name", describe),
		onPipe("Name", aws.NewOperation(service, api.OpStartPipe, writes, nil, s.StartPipe)),
		onPipe("Name", aws.NewOperation(service, api.OpStopPipe, writes, nil, s.StopPipe)),
		onPipe("Name", aws.NewOperation(service, api.OpDeletePipe, writes, nil, s.DeletePipe)),
		aws.NewOperation(service, api.OpListPipes, reads, nil, s.ListPipes),

		onPipe("ResourceArn", aws.NewOperation(service, api.OpTagResource, writes, nil, s.TagResource)),
		onPipe("ResourceArn", aws.NewOperation(service, api.OpUntagResource, writes, nil, s.UntagResource)),
		onPipe("ResourceArn", aws.NewOperation(service, api.OpListTagsForResource, reads, nil, s.ListTagsForResource)),
	}
}

// onPipe authorizes an operation on the pipe that a member of its input names.
func onPipe(member string, op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{{Type: kindPipe, Name: resource.Member(in, member)}}
	}
	return op
}

func planCreation(p *aws.Plan, in *api.CreatePipeRequest) error {
	arn := pipeARN(p.Call.Region, p.Call.Account, resource.Value(in.Name))
	p.On(arn, nil)
	if len(in.Tags) > 0 {
		p.Need("pipes:TagResource", arn, nil)
	}
	planSettings(p, arn, in.RoleArn, in.LogConfiguration)
	return nil
}

func planUpdate(p *aws.Plan, in *api.UpdatePipeRequest) error {
	planSettings(p, pipeARN(p.Call.Region, p.Call.Account, resource.Value(in.Name)), in.RoleArn, in.LogConfiguration)
	return nil
}

func planSettings(p *aws.Plan, arn string, role *string, logging *api.PipeLogConfigurationParameters) {
	p.Pass(resource.Value(role), servicePrincipal, arn)
	if logging == nil || resource.Value(logging.Level) == api.LogLevelOFF {
		return
	}
	// The role does not write the execution logs, so the caller needs the permission.
	p.Need("logs:CreateLogDelivery", aws.AnyResource, nil)
	if to := logging.S3LogDestination; to != nil {
		// The account's own buckets take deliveries without a policy, so the caller must be able to write there.
		folder := accountFolder(resource.Value(to.Prefix), p.Call.Account)
		p.Need("s3:PutObject", "arn:aws:s3:::"+resource.Value(to.BucketName)+"/"+folder+"*", nil)
	}
}
