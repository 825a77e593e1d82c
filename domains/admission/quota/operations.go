package quota

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicequotas"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// mostValue is the largest value that Service Quotas can say, and what it says of a quota without a limit.
const mostValue = 10_000_000_000

// defaultPage is how many things a page has when the caller does not say.
const defaultPage = 100

// Operations is the table of the operations of Service Quotas. With a nil Service it is the metadata alone.
func Operations(s *Service) []aws.Operation {
	const (
		reads  = false
		writes = true
	)
	svc := "servicequotas"
	return []aws.Operation{
		aws.NewOperation(svc, api.OpListServices, reads, nil, s.ListServices),
		aws.NewOperation(svc, api.OpListServiceQuotas, reads, nil, s.ListServiceQuotas),
		aws.WithPlan(aws.NewOperation(svc, api.OpGetServiceQuota, reads, nil, s.GetServiceQuota),
			func(p *aws.Plan, in *api.GetServiceQuotaRequest) error {
				return planQuota(p, *in.ServiceCode, *in.QuotaCode)
			}),
		aws.NewOperation(svc, api.OpListAWSDefaultServiceQuotas, reads, nil, s.ListAWSDefaultServiceQuotas),
		aws.NewOperation(svc, api.OpGetAWSDefaultServiceQuota, reads, nil, s.GetAWSDefaultServiceQuota),
		aws.WithPlan(
			aws.NewOperation(svc, api.OpRequestServiceQuotaIncrease, writes, nil, s.RequestServiceQuotaIncrease),
			func(p *aws.Plan, in *api.RequestServiceQuotaIncreaseRequest) error {
				return planQuota(p, *in.ServiceCode, *in.QuotaCode)
			}),
		aws.NewOperation(svc, api.OpGetRequestedServiceQuotaChange, reads, nil, s.GetRequestedServiceQuotaChange),
		aws.NewOperation(svc, api.OpListRequestedServiceQuotaChangeHistory, reads, nil, s.ListRequestedServiceQuotaChangeHistory),
		aws.WithPlan(
			aws.NewOperation(svc, api.OpListRequestedServiceQuotaChangeHistoryByQuota, reads, nil,
				s.ListRequestedServiceQuotaChangeHistoryByQuota),
			func(p *aws.Plan, in *api.ListRequestedServiceQuotaChangeHistoryByQuotaRequest) error {
				return planQuota(p, *in.ServiceCode, *in.QuotaCode)
			}),
	}
}

func planQuota(p *aws.Plan, service, code string) error {
	p.On(quotaARN(p.Call, service, code), aws.Keys{"servicequotas:service": {service}})
	return nil
}

func quotaARN(call *aws.Call, service, code string) string {
	return aws.ARN{Service: "servicequotas", Region: call.Region, Account: call.Account, Resource: service + "/" + code}.String()
}

// serviceName is AWS's name of a service by its code in Service Quotas.
func serviceName(code string) string {
	switch code {
	case "apigateway":
		return "Amazon API Gateway"
	case "bedrock":
		return "Amazon Bedrock"
	case "ebs":
		return "Amazon Elastic Block Store (Amazon EBS)"
	case "ec2":
		return "Amazon Elastic Compute Cloud (Amazon EC2)"
	case "ecs":
		return "Amazon Elastic Container Service (Amazon ECS)"
	case "eks":
		return "Amazon Elastic Kubernetes Service (Amazon EKS)"
	case "elasticloadbalancing":
		return "Elastic Load Balancing (ELB)"
	case "iam":
		return "AWS Identity and Access Management (IAM)"
	case "rds":
		return "Amazon Relational Database Service (Amazon RDS)"
	case "dynamodb":
		return "Amazon DynamoDB"
	case "route53":
		return "Amazon Route 53"
	case "states":
		return "AWS Step Functions"
	case "vpc":
		return "Amazon Virtual Private Cloud (Amazon VPC)"
	}
	return code
}

// quotaOf is a quota as the API has it, with the value of a limit.
func quotaOf(call *aws.Call, k quotaapi.Kind, limit int64) api.ServiceQuota {
	return api.ServiceQuota{
		ServiceCode: new(k.Service), ServiceName: new(serviceName(k.Service)), QuotaCode: new(k.Code), QuotaName: new(k.Title),
		QuotaArn: new(quotaARN(call, k.Service, k.Code)), Value: new(valueOf(limit)), Unit: new("None"), Adjustable: new(true),
		GlobalQuota: new(global(k.Service)), QuotaAppliedAtLevel: new(api.AppliedLevelEnumAccount),
	}
}

func global(service string) bool { return service == "iam" || service == "route53" }

func valueOf(limit int64) float64 {
	if limit == quotaapi.Unlimited {
		return mostValue
	}
	return float64(min(limit, mostValue))
}

// kindsIn are the kinds of a service, by the code in Service Quotas; code "" is all of them.
func (s *Service) kindsIn(service, code string) ([]quotaapi.Kind, error) {
	var out []quotaapi.Kind
	for _, k := range s.kinds {
		if k.Service == service && k.Code != "" && (code == "" || k.Code == code) {
			out = append(out, k)
		}
	}
	if len(out) == 0 {
		return nil, aws.Errorf(api.CodeNoSuchResourceException, "The request failed because the specified service or quota does not exist.")
	}
	slices.SortFunc(out, func(a, b quotaapi.Kind) int { return strings.Compare(a.Code, b.Code) })
	return out, nil
}

// page cuts one page of a listing.
func page[T any](s *Service, call *aws.Call, operation string, filters any, most *int32, token *string, items []T, name func(T) string) ([]T, *string, error) {
	size := defaultPage
	if most != nil {
		size = int(*most)
	}
	out, next, err := resource.Page(s.deps.Sealer, resource.PageRequest{
		Call: call, Operation: "servicequotas " + operation, Filters: filters, Token: token, Size: size, Code: api.CodeInvalidPaginationTokenException,
	}, items, name)
	if out == nil {
		out = []T{}
	}
	return out, next, err
}

// unavailable makes the answer to a store that cannot be asked.
func unavailable(err error) error {
	if errors.Is(err, kvsync.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		return aws.Unavailable("The quotas cannot be read now; try again.").WithCause(err)
	}
	return err
}

// ListServices answers the services that have quotas.
func (s *Service) ListServices(_ context.Context, call *aws.Call, in *api.ListServicesRequest) (*api.ListServicesResponse, error) {
	var services []api.ServiceInfo
	for _, k := range s.kinds {
		if k.Code != "" && !slices.ContainsFunc(services, func(i api.ServiceInfo) bool { return *i.ServiceCode == k.Service }) {
			services = append(services, api.ServiceInfo{ServiceCode: new(k.Service), ServiceName: new(serviceName(k.Service))})
		}
	}
	out, next, err := page(s, call, api.OpListServices, nil, in.MaxResults, in.NextToken, services, func(i api.ServiceInfo) string { return *i.ServiceCode })
	return &api.ListServicesResponse{Services: out, NextToken: next}, err
}

func codeOf(q api.ServiceQuota) string { return *q.QuotaCode }

// ListServiceQuotas answers what counts for the account.
func (s *Service) ListServiceQuotas(ctx context.Context, call *aws.Call, in *api.ListServiceQuotasRequest) (*api.ListServiceQuotasResponse, error) {
	kinds, err := s.kindsIn(resource.Value(in.ServiceCode), resource.Value(in.QuotaCode))
	if err != nil {
		return nil, err
	}
	if resource.Value(in.QuotaAppliedAtLevel) == api.AppliedLevelEnumResource {
		kinds = nil // none is of a single resource
	}
	var quotas []api.ServiceQuota
	for _, k := range kinds {
		quotas = append(quotas, quotaOf(call, k, s.limitOf(ctx, call.Account, k)))
	}
	out, next, err := page(s, call, api.OpListServiceQuotas, []any{in.ServiceCode, in.QuotaCode, in.QuotaAppliedAtLevel}, in.MaxResults, in.NextToken, quotas, codeOf)
	return &api.ListServiceQuotasResponse{Quotas: out, NextToken: next}, err
}

// GetServiceQuota answers one quota as it counts for the account.
func (s *Service) GetServiceQuota(ctx context.Context, call *aws.Call, in *api.GetServiceQuotaRequest) (*api.GetServiceQuotaResponse, error) {
	kinds, err := s.kindsIn(resource.Value(in.ServiceCode), resource.Value(in.QuotaCode))
	if err != nil {
		return nil, err
	}
	return &api.GetServiceQuotaResponse{Quota: new(quotaOf(call, kinds[0], s.limitOf(ctx, call.Account, kinds[0])))}, nil
}

// ListAWSDefaultServiceQuotas answers what counts for an account of which nothing is said.
func (s *Service) ListAWSDefaultServiceQuotas(_ context.Context, call *aws.Call, in *api.ListAWSDefaultServiceQuotasRequest) (*api.ListAWSDefaultServiceQuotasResponse, error) {
	kinds, err := s.kindsIn(resource.Value(in.ServiceCode), "")
	if err != nil {
		return nil, err
	}
	var quotas []api.ServiceQuota
	for _, k := range kinds {
		quotas = append(quotas, quotaOf(call, k, s.configured(k)))
	}
	out, next, err := page(s, call, api.OpListAWSDefaultServiceQuotas, in.ServiceCode, in.MaxResults, in.NextToken, quotas, codeOf)
	return &api.ListAWSDefaultServiceQuotasResponse{Quotas: out, NextToken: next}, err
}

// GetAWSDefaultServiceQuota answers one of those.
func (s *Service) GetAWSDefaultServiceQuota(_ context.Context, call *aws.Call, in *api.GetAWSDefaultServiceQuotaRequest) (*api.GetAWSDefaultServiceQuotaResponse, error) {
	kinds, err := s.kindsIn(resource.Value(in.ServiceCode), resource.Value(in.QuotaCode))
	if err != nil {
		return nil, err
	}
	return &api.GetAWSDefaultServiceQuotaResponse{Quota: new(quotaOf(call, kinds[0], s.configured(kinds[0])))}, nil
}
