package consoleviews

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// usageTimeout keeps an unresponsive node from delaying the readings of the others until the call fails.
const usageTimeout = callTimeout / 4

// machineUsage is a reading of one running machine. Values that could not be measured are left out.
type machineUsage struct {
	machinesapi.Member
	Limit machinesapi.Resources `json:"limit"`
	Used  *machinesapi.Usage    `json:"used,omitzero"`
	// Requests is the number of requests that a machine of an application load balancer has handled.
	Requests *int64 `json:"requests,omitzero"`
}

// usage measures the running machines of a resource, which is the last part of an ARN.
func (v Views) usage(ctx context.Context, account, resource string) ([]*machineUsage, error) {
	members, err := v.machinesOf(ctx, account, resource)
	if err != nil {
		return nil, err
	}
	if members == nil {
		return nil, invalidRequest("There is no " + resource + ".")
	}
	readings := []*machineUsage{}
	for _, member := range members {
		machine, err := v.Machines.Get(ctx, account, member.Name)
		if errors.Is(err, machinesapi.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if machine.State == machinesapi.Running {
			readings = append(readings, &machineUsage{Member: member, Limit: machine.Spec.Resources})
		}
	}

	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var requests sync.WaitGroup
	for _, reading := range readings {
		requests.Go(func() {
			reading.Used, _ = v.Machines.Usage(ctx, account, reading.Name) // the page shows "not measured"
		})
		if strings.HasPrefix(resource, "loadbalancer/app/") {
			requests.Go(func() {
				if count, err := v.Balancers.Requests(ctx, account, reading.Name); err == nil {
					reading.Requests = &count
				}
			})
		}
	}
	requests.Wait()
	return readings, nil
}

// machinesOf lists the machines of a resource. It returns nil for a load balancer or database that does not exist.
func (v Views) machinesOf(ctx context.Context, account, resource string) ([]machinesapi.Member, error) {
	if name, ok := strings.CutPrefix(resource, "db:"); ok {
		return v.Databases.MachinesOf(ctx, account, name)
	}
	kind, id, _ := strings.Cut(resource, "/")
	if kind == "loadbalancer" {
		arn := aws.ARN{Service: "elasticloadbalancing", Region: v.Host.Region, Account: account, Resource: resource}
		return v.Balancers.MachinesOf(ctx, account, arn.String())
	}
	// A task or instance is listed before its machine is created and after it is removed, so that is not an error.
	machine, err := v.Machines.Get(ctx, account, id)
	owners := map[string]string{"task": ecsapi.Owner, "instance": "ec2"}
	if errors.Is(err, machinesapi.ErrNotFound) || err == nil && machine.Spec.Owner != owners[kind] {
		return []machinesapi.Member{}, nil
	}
	return []machinesapi.Member{{Name: id}}, err
}
