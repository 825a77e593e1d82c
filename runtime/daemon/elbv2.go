package daemon

import (
	"context"
	"io"
	"log/slog"

	"github.com/mulgadc/spinifex/domains/acm"
	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/supervisor"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// newELB makes the load balancers together with Certificate Manager, because each asks the other.
func (p *process) newELB(host domainapi.Host, fleet machinesapi.Machines,
	networks *ec2.Service, quotas *quota.Service) (balancers *elbv2.Service, certificates *acm.Service, err error) {
	certificates = p.newACM(host, func(ctx context.Context, account, arn string) ([]string, error) {
		return balancers.CertificateUsers(ctx, account, arn)
	})
	balancers = elbv2.New(elbv2.Deps{
		Host: host, Node: p.cfg.Node.Name, Networks: networks, NetworksCan: networks.NetworksCan, Machines: fleet,
		Certificates: certificates, Buckets: p.newS3(host), RepairInterval: p.cfg.ELBv2.RepairInterval, CPUs: p.cfg.ELBv2.CPUs,
		Admit: withinQuotas(quotas),
	})
	return balancers, certificates, balancers.Measure(p.tel.Meter("domains/elbv2"))
}

// inProcess calls an operation's handler.
type inProcess struct{}

// Call implements quota.Caller.
func (inProcess) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	return op.Handler(ctx, call, in)
}

// withinQuotas carries out what a service does for an account. A service's hidden accounts have no quotas.
func withinQuotas(quotas *quota.Service) func(context.Context, *aws.Call, aws.Operation, any) (any, error) {
	return func(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
		if !aws.IsAccount(call.Account) {
			return op.Handler(ctx, call, in)
		}
		return quotas.Gate(inProcess{}).Call(ctx, call, op, in)
	}
}

// BalancerCommand is the argument with which an appliance's first process is to call SuperviseBalancer.
const BalancerCommand = dataplane.Command

// SuperviseBalancer runs a load balancer's appliance from the inside, until ctx ends.
func SuperviseBalancer(ctx context.Context, console io.Writer) error {
	appliance := supervisor.New(dataplane.Dir, slog.New(slog.NewTextHandler(console, nil)))
	appliance.TuneNetwork()
	return appliance.Run(ctx)
}
