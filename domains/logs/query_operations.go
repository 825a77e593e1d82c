package logs

import (
	"context"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// OpResolveQuery returns the groups of a query for authorization. No API model has it, so clients cannot call it.
const OpResolveQuery = "ResolveQuery"

type resolveQueryInput struct{ ID string }

type resolveQueryOutput struct{ Groups []string }

func (s *Service) resolveQuery(ctx context.Context, call *aws.Call,
	in *resolveQueryInput) (*resolveQueryOutput, error) {
	run, err := s.store.Run(ctx, call.Account, in.ID)
	if err != nil {
		return nil, err
	}
	return &resolveQueryOutput{Groups: run.Groups}, nil
}

func (s *Service) queryOperations() []aws.Operation {
	const reads, writes = false, true
	start := operation(api.OpStartQuery, writes, s.StartQuery)
	start = onGroups(start, func(call *aws.Call, in any, _ aws.Lookup) ([]string, error) {
		return queriedGroups(call, in.(*api.StartQueryRequest)), nil
	})
	results := onGroups(operation(api.OpGetQueryResults, reads, s.GetQueryResults), groupsOfQuery)
	record := operation(api.OpGetLogRecord, reads, s.GetLogRecord)
	record = onGroups(record, func(_ *aws.Call, in any, _ aws.Lookup) ([]string, error) {
		if p, ok := parsePointer(*in.(*api.GetLogRecordRequest).LogRecordPointer); ok {
			return []string{p.group}, nil
		}
		return nil, nil
	})
	return []aws.Operation{
		start,
		results,
		aws.WithPlan(record, planUnmasking),
		onGroups(operation(api.OpStopQuery, writes, s.StopQuery), groupsOfQuery),
		operation(OpResolveQuery, reads, s.resolveQuery),
		operation(api.OpDescribeQueries, reads, s.DescribeQueries),
		operation(api.OpGetLogGroupFields, reads, s.GetLogGroupFields),
		operation(api.OpPutQueryDefinition, writes, s.PutQueryDefinition),
		operation(api.OpDescribeQueryDefinitions, reads, s.DescribeQueryDefinitions),
		operation(api.OpDeleteQueryDefinition, writes, s.DeleteQueryDefinition),
	}
}

func groupsOfQuery(_ *aws.Call, in any, lookup aws.Lookup) ([]string, error) {
	out, err := lookup(signingName, OpResolveQuery, &resolveQueryInput{ID: resource.Member(in, "QueryId")})
	if err != nil {
		return nil, err
	}
	return out.(*resolveQueryOutput).Groups, nil
}

// onGroups authorizes an operation for each of some groups.
func onGroups(op aws.Operation, groups func(*aws.Call, any, aws.Lookup) ([]string, error)) aws.Operation {
	op.Resources = nil
	op.Prepare = func(call *aws.Call, in any, lookup aws.Lookup) (aws.Implied, error) {
		names, err := groups(call, in, lookup)
		if len(names) > maxQueryGroups {
			names, err = names[:1], invalid("A query can name at most %d log groups.", maxQueryGroups)
		}
		var implied aws.Implied
		if len(names) == 0 { // an unknown query or pointer: those who may use every group learn of it
			implied.Resources = []string{logsapi.StreamARN(call.Region, call.Account, "", "")}
		}
		for _, name := range names {
			arn := logsapi.StreamARN(call.Region, call.Account, name, "")
			implied.Resources = append(implied.Resources, arn)
		}
		return implied, err
	}
	return op
}
