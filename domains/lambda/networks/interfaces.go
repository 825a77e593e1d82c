package networks

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	// requester is also the type of the interfaces.
	requester = "lambda"
	// descriptionPrefix is how Terraform recognizes the interfaces that it has to wait for.
	descriptionPrefix = "AWS Lambda VPC ENI-"
)

// use is what the sandboxes behind one interface have in common, apart from their node.
type use struct {
	account string
	// subnet and groups are empty outside a VPC.
	subnet, groups string
}

// usesOf returns the uses of the interfaces that can serve a version: one for each of its subnets.
func usesOf(v *lambdaapi.Version) []use {
	if v.VPC == nil {
		return []use{{account: v.Account}}
	}
	var uses []use
	for _, subnet := range v.VPC.Subnets {
		uses = append(uses, use{v.Account, subnet, joinGroups(v.VPC.SecurityGroups)})
	}
	return uses
}

// useOf returns what an interface was created for.
func useOf(i *ec2api.Interface) use {
	if i.Account == ec2api.SystemAccount {
		return use{account: strings.TrimPrefix(i.Description, descriptionPrefix)}
	}
	return use{i.Account, i.Subnet, joinGroups(i.Groups)}
}

func joinGroups(groups []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(groups))), ",")
}

// owner returns the account that has the interfaces.
func (u use) owner() string {
	if u.subnet == "" {
		return ec2api.SystemAccount
	}
	return u.account
}

// guest returns the name that a node's interface is attached to. EC2 derives the interface's ID from it, so concurrent
// cold starts get the same interface.
func (u use) guest(node string) string {
	sum := sha256.Sum256([]byte(strings.Join([]string{node, u.account, u.subnet, u.groups}, " ")))
	return fmt.Sprintf("%s-%x", requester, sum[:16])
}

// interfacesOf returns the way to change an account's interfaces. A tenant's audit log records the changes.
func (s *Service) interfacesOf(account string) ec2api.Interfaces {
	if account == ec2api.SystemAccount {
		return s.deps.EC2
	}
	return ec2api.NetworksAs(lambdaapi.ServicePrincipal, s.deps.EC2, s.host.Calls, s.host.Region)
}
