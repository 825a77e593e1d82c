package selftest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

const (
	vpcBlock    = "10.0.0.0/16"
	vpcResolver = "10.0.0.2"
)

type subnet struct {
	ID string `xml:"subnet>subnetId"`
}

// checkNetwork exchanges full-sized packets between the node's instance and that of every other node.
func (s *session) checkNetwork(ctx context.Context, t *target) error {
	if len(s.targets) == 1 {
		return skip("the cloud has only one node")
	}
	own, err := s.instanceOn(ctx, t)
	if err != nil {
		return err
	}
	errs := make([]error, len(s.targets))
	var hasPeer atomic.Bool
	var running sync.WaitGroup
	for i, other := range s.targets {
		if other == t || other.inService() != nil {
			continue
		}
		running.Go(func() {
			peer, err := s.instanceOn(ctx, other)
			if err != nil {
				return // the other node's own result has the cause
			}
			hasPeer.Store(true)
			err = s.settle(ctx, func(ctx context.Context) error {
				return s.inGuest(ctx, own, "exchange", peer.Address)
			})
			errs[i] = during("to node "+other.Node, err)
		})
	}
	running.Wait()
	if !hasPeer.Load() {
		return skip("no other node runs an instance")
	}
	return errors.Join(errs...)
}

// createSubnet creates a VPC without a gateway, so that guests take no public address and reach only each other.
func (s *session) createSubnet(ctx context.Context) (*subnet, error) {
	var vpc struct {
		ID string `xml:"vpc>vpcId"`
	}
	if err := s.api.query(ctx, "ec2", "CreateVpc", params{"CidrBlock": vpcBlock}, &vpc); err != nil {
		return nil, err
	}
	hostnames := params{"VpcId": vpc.ID, "EnableDnsHostnames.Value": "true"}
	if err := s.api.query(ctx, "ec2", "ModifyVpcAttribute", hostnames, nil); err != nil {
		return nil, err
	}
	var created subnet
	err := s.api.query(ctx, "ec2", "CreateSubnet", params{"VpcId": vpc.ID, "CidrBlock": vpcBlock}, &created)
	return &created, err
}
