package ec2api

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// NetworksAs returns Networks whose changes to network interfaces are calls of a service principal, such as
// "ecs.amazonaws.com", so that the audit log records them. Place is not recorded: users cannot see placement.
func NetworksAs(principal string, networks Networks, calls aws.Invoker, region string) Networks {
	return networksClient{Networks: networks, principal: principal, calls: calls, region: region}
}

type networksClient struct {
	Networks
	principal string
	calls     aws.Invoker
	region    string
}

// Provide implements Interfaces.
func (c networksClient) Provide(ctx context.Context, account string, spec InterfaceSpec) (*Interface, error) {
	var provided *Interface
	action := aws.Action{Service: "ec2", Name: "CreateNetworkInterface"}
	err := c.client(account).Do(ctx, action, func(ctx context.Context) (_ string, err error) {
		provided, err = c.Networks.Provide(ctx, account, spec)
		if err != nil {
			return "", err
		}
		return c.arn(account, provided.ID), nil
	})
	return provided, err
}

// Reconfigure implements Networks.
func (c networksClient) Reconfigure(
	ctx context.Context, account, id string, change InterfaceChange,
) (*Interface, error) {
	var changed *Interface
	action := aws.Action{Service: "ec2", Name: "ModifyNetworkInterfaceAttribute", Resource: c.arn(account, id)}
	err := c.client(account).Do(ctx, action, func(ctx context.Context) (_ string, err error) {
		changed, err = c.Networks.Reconfigure(ctx, account, id, change)
		return "", err
	})
	return changed, err
}

// Withdraw implements Interfaces.
func (c networksClient) Withdraw(ctx context.Context, account, id string) error {
	action := aws.Action{Service: "ec2", Name: "DeleteNetworkInterface", Resource: c.arn(account, id)}
	return c.client(account).Do(ctx, action, func(ctx context.Context) (string, error) {
		return "", c.Networks.Withdraw(ctx, account, id)
	})
}

func (c networksClient) client(account string) aws.Client {
	return aws.NewClient(c.calls, aws.Identity{Service: c.principal, Account: account})
}

func (c networksClient) arn(account, id string) string {
	return aws.ARN{Service: "ec2", Region: c.region, Account: account, Resource: "network-interface/" + id}.String()
}
