package consoleingress

import (
	"regexp"
	"slices"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// The actions of a Question.
const (
	DescribeCluster = "DescribeCluster"
	GetLastChange   = "GetLastChange"
	GetUsage        = "GetUsage"
	RevokeSession   = "RevokeSession"
	TraceNetwork    = "TraceNetwork"
)

// Question is what the gateway asks a daemon, which has to check that the resource is the account's.
type Question struct {
	Action  string `json:"action"`
	Account string `json:"account"`
	// Resource is the last part of an ARN, such as "network-interface/eni-0a1b".
	Resource string `json:"resource"`
	// To, Protocol and Port describe the packet of TraceNetwork.
	To       string `json:"to"`
	Protocol string `json:"protocol"`
	Port     int    `json:"port"`
	// UserID and Session describe the session of RevokeSession.
	UserID  string      `json:"user_id,omitzero"`
	Session iam.SignOut `json:"session,omitzero"`
}

// view is an action on one resource, and the permission that it needs there.
type view struct {
	action, permission string
	resources          []form
}

// form is that of the last part of a service's ARNs.
type form struct {
	service string
	*regexp.Regexp
}

var (
	interfaceForm = regexp.MustCompile(`^network-interface/eni-[0-9a-f]{8,17}$`)
	instanceForm  = regexp.MustCompile(`^instance/i-[0-9a-f]{8,17}$`)
	taskForm      = regexp.MustCompile(`^task/[0-9a-f]{32}$`)
	balancerForm  = regexp.MustCompile(`^loadbalancer/(app|net)/[A-Za-z0-9-]{1,32}/[0-9a-f]{16}$`)
	databaseForm  = regexp.MustCompile(`^db:[a-z][a-z0-9-]{0,62}$`)
)

func (s *Server) traceNetwork(r request) (any, error) {
	return s.relay(r, view{TraceNetwork, "ec2:StartNetworkInsightsAnalysis", []form{{"ec2", interfaceForm}}})
}

func (s *Server) getUsage(r request) (any, error) {
	return s.relay(r, view{GetUsage, "cloudwatch:GetMetricData", []form{
		{"ec2", instanceForm}, {"ecs", taskForm}, {"elasticloadbalancing", balancerForm}, {"rds", databaseForm},
	}})
}

func (s *Server) relay(r request, v view) (any, error) {
	call, _, err := s.resume(r)
	if err != nil {
		return nil, err
	}
	var q Question
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	at := slices.IndexFunc(v.resources, func(f form) bool { return f.MatchString(q.Resource) })
	if at < 0 {
		return nil, aws.Errorf("ValidationError", "The resource must match one of %v.", v.resources)
	}
	q.Action, q.Account = v.action, call.Account
	arn := aws.ARN{Service: v.resources[at].service, Region: s.opts.Region, Account: call.Account, Resource: q.Resource}.String()
	if err = r.gate.Permit(r.Context(), aws.Permission{Action: v.permission, Resource: arn}, aws.ResourcePolicy{}); err != nil {
		return nil, err
	}
	return s.opts.Ask(r.Context(), q)
}
