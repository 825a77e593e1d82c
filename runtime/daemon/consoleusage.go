package daemon

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// usageTimeout lets a silent node cost only its own part of an answer.
const usageTimeout = consoleTimeout / 4

// machineUsage is a reading of one running machine. What could not be measured is left out.
type machineUsage struct {
	machinesapi.Member
	Limit machinesapi.Resources `json:"limit"`
	Used  *machinesapi.Usage    `json:"used,omitzero"`
	// Requests counts those of an application load balancer's machine.
	Requests *int64 `json:"requests,omitzero"`
}

// usage measures the running machines of a resource, which is the last part of an ARN.
func (v consoleViews) usage(ctx context.Context, account, resource string) ([]*machineUsage, error) {
	members, err := v.machinesOf(ctx, account, resource)
	if err != nil {
		return nil, err
	}
	if members == nil {
		return nil, invalidQuestion("There is no " + resource + ".")
	}
	all := []*machineUsage{}
	for _, member := range members {
		switch m, err := v.fleet.Get(ctx, account, member.Name); {
		case errors.Is(err, machinesapi.ErrNotFound):
		case err != nil:
			return nil, err
		case m.State == machinesapi.Running:
			all = append(all, &machineUsage{Member: member, Limit: m.Spec.Resources})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, m := range all {
		asking.Go(func() { m.Used, _ = v.fleet.Usage(ctx, account, m.Name) }) // the page says that it is not measured
		if strings.HasPrefix(resource, "loadbalancer/app/") {
			asking.Go(func() {
				if n, err := v.balancers.Requests(ctx, account, m.Name); err == nil {
					m.Requests = &n
				}
			})
		}
	}
	asking.Wait()
	return all, nil
}

// machinesOf is nil for a balancer or a database that the account does not have.
func (v consoleViews) machinesOf(ctx context.Context, account, resource string) ([]machinesapi.Member, error) {
	if name, ok := strings.CutPrefix(resource, "db:"); ok {
		return v.databases.MachinesOf(ctx, account, name)
	}
	kind, id, _ := strings.Cut(resource, "/")
	if kind == "loadbalancer" {
		arn := aws.ARN{Service: "elasticloadbalancing", Region: v.cfg.AWS.Region, Account: account, Resource: resource}
		return v.balancers.MachinesOf(ctx, account, arn.String())
	}
	// A machine that is not there may be yet to come, or long gone: its task or instance is still listed.
	m, err := v.fleet.Get(ctx, account, id)
	owners := map[string]string{"task": ecsapi.Owner, "instance": "ec2"}
	if errors.Is(err, machinesapi.ErrNotFound) || err == nil && m.Spec.Owner != owners[kind] {
		return []machinesapi.Member{}, nil
	}
	return []machinesapi.Member{{Name: id}}, err
}
