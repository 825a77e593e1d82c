package selftest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// readyLine is what the guest's init writes to the console.
	readyLine = "selftest: ready"
	// instanceMemory is that of the nano types.
	instanceMemory = 512 << 20
)

// instance is an instance as EC2 describes it.
type instance struct {
	ID      string `xml:"instanceId"`
	Address string `xml:"privateIpAddress"`
	DNSName string `xml:"privateDnsName"`
	Zone    string `xml:"placement>availabilityZone"`
	State   string `xml:"instanceState>name"`
	Reason  string `xml:"stateReason>message"`

	// booted waits until the guest's init is running.
	booted func() error
}

// checkInstance boots an instance on the node. The guest then uses the metadata service and the VPC's resolver.
func (s *session) checkInstance(ctx context.Context, t *target) error {
	i, err := s.instanceOn(ctx, t)
	if err != nil {
		return err
	}
	return s.settle(ctx, func(ctx context.Context) error {
		if err := s.inGuest(ctx, i, "metadata", i.ID); err != nil {
			return err
		}
		return s.inGuest(ctx, i, "resolve", vpcResolver, i.DNSName, i.Address)
	})
}

// instanceOn returns the node's instance once it has booted.
func (s *session) instanceOn(ctx context.Context, t *target) (*instance, error) {
	if err := t.runsInstances(s.hasCeph); err != nil {
		return nil, err
	}
	instances, err := s.instances()
	if err != nil {
		return nil, err
	}
	if i := instances[t.Node]; i != nil {
		if err := i.booted(); err != nil {
			return nil, withRemedy(err, instanceRemedy)
		}
		return i, nil
	}
	_, err = s.machines.Fits(ctx, machinesapi.Spec{
		Resources: machinesapi.Resources{MilliCPU: 1000, Memory: instanceMemory},
		Placement: machinesapi.Placement{Node: t.Node},
	}, 1)
	if err == nil {
		err = errors.New("it had no room, or the scheduler avoided it")
	}
	return nil, withRemedy(during("no instance was placed on the node", err), instanceRemedy)
}

// launchInstances starts an instance on each node that takes one: a spread group never has two on a node.
func (s *session) launchInstances(ctx context.Context) (map[string]*instance, error) {
	image, err := s.importImage(ctx)
	if err != nil {
		return nil, err
	}
	subnet, err := s.subnet()
	if err != nil {
		return nil, err
	}
	group := params{"GroupName": resourceName, "Strategy": "spread"}
	if err := s.api.query(ctx, "ec2", "CreatePlacementGroup", group, nil); err != nil {
		return nil, err
	}
	instanceType := "t3.nano"
	if runtime.GOARCH == "arm64" {
		instanceType = "t4g.nano"
	}
	var out struct {
		Instances []*instance `xml:"instancesSet>item"`
	}
	err = s.api.query(ctx, "ec2", "RunInstances", params{
		"ImageId":                   image,
		"InstanceType":              instanceType,
		"CpuOptions.CoreCount":      "1",
		"CpuOptions.ThreadsPerCore": "1",
		"SubnetId":                  subnet.ID,
		"Placement.GroupName":       resourceName,
		"ClientToken":               resourceName,
		"MinCount":                  "1",
		"MaxCount":                  strconv.Itoa(len(s.targets)),
	}, &out)
	if err != nil {
		return nil, err
	}
	byNode := map[string]*instance{}
	for _, i := range out.Instances {
		i.booted = sync.OnceValue(func() error { return s.awaitBoot(ctx, i.ID) })
		node, placeErr := s.awaitNode(ctx, i.ID)
		if placeErr != nil {
			err = placeErr
			continue
		}
		byNode[node] = i
	}
	if len(byNode) == 0 {
		return nil, err
	}
	return byNode, nil // instanceOn finds out why a node has none
}

func (s *session) awaitNode(ctx context.Context, id string) (node string, err error) {
	err = await(ctx, func() error {
		m, err := s.machines.Get(ctx, s.account, id)
		if err == nil {
			node = m.Node
			return nil
		}
		if err := s.checkRunning(ctx, id); err != nil {
			return err
		}
		return pendingError{err}
	})
	return node, err
}

// checkRunning returns nil if an instance is running, and an error of pending while it starts.
func (s *session) checkRunning(ctx context.Context, id string) error {
	var out struct {
		Instance instance `xml:"reservationSet>item>instancesSet>item"`
	}
	if err := s.api.query(ctx, "ec2", "DescribeInstances", params{"InstanceId.1": id}, &out); err != nil {
		return err
	}
	switch out.Instance.State {
	case "running":
		return nil
	case "pending":
		return pending("the instance is pending%s", s.agentMessage(ctx, id))
	}
	return fmt.Errorf("the instance is %s: %s", out.Instance.State, out.Instance.Reason)
}

// agentMessage returns what a machine is waiting for, after a colon, or "" if that is unknown.
func (s *session) agentMessage(ctx context.Context, name string) string {
	m, err := s.machines.Get(ctx, s.account, name)
	if err != nil || m.Message == "" {
		return ""
	}
	return ": " + m.Message
}

func (s *session) awaitBoot(ctx context.Context, id string) error {
	return await(ctx, func() error {
		if err := s.checkRunning(ctx, id); err != nil {
			return err
		}
		var out struct {
			Output string `xml:"output"`
		}
		if err := s.api.query(ctx, "ec2", "GetConsoleOutput", params{"InstanceId": id}, &out); err != nil {
			return pendingError{err}
		}
		console, err := base64.StdEncoding.DecodeString(out.Output)
		if err != nil || strings.Contains(string(console), readyLine) {
			return err
		}
		return pending("the instance has not booted; its console ends with %q", console[max(0, len(console)-300):])
	})
}

// inGuest runs a command of guest.pl in an instance.
func (s *session) inGuest(ctx context.Context, i *instance, args ...string) error {
	command := machinesapi.Command{
		Args:    append([]string{guestPath}, args...),
		Timeout: min(s.Timeout, machinesapi.MaxExecTime),
	}
	var out *machinesapi.Output
	err := await(ctx, func() (err error) {
		out, err = s.machines.Exec(ctx, s.account, i.ID, command)
		if errors.Is(err, machinesapi.ErrUnreachable) || kvstore.Away(err) {
			return pendingError{err}
		}
		return err
	})
	if err != nil {
		return during("run "+args[0]+" in the guest", err)
	}
	if out.Code != 0 {
		return fmt.Errorf("the guest's command %s exited with %d: %.500s", args[0], out.Code, out.Stderr)
	}
	return nil
}
