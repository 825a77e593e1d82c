package eks

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	groupLabel   = "eks.amazonaws.com/nodegroup"
	computeLabel = "eks.amazonaws.com/compute-type"

	nodeCertificateLifetime = 365 * 24 * time.Hour
)

// taintEffects are Kubernetes' spellings of the API's.
var taintEffects = map[string]string{
	api.TaintEffectNoSchedule: "NoSchedule", api.TaintEffectNoExecute: "NoExecute", api.TaintEffectPreferNoSchedule: "PreferNoSchedule",
}

func (v view) nodeInterface(n *node) ec2api.InterfaceSpec {
	spec := ec2api.InterfaceSpec{
		Subnet: n.Subnet, Groups: n.Shape.SecurityGroups, Description: "Amazon EKS node " + n.ID, Instance: n.ID,
		Public: n.Shape.PublicIP, Secondary: worker.PodAddresses(n.Shape.Resources),
	}
	tags := map[string]string{"eks:cluster-name": v.cluster.Name}
	maps.Copy(tags, resource.TagMap(n.Shape.InterfaceTags))
	if spec.Tags = resource.TagList(tags); len(spec.Groups) == 0 {
		spec.Groups = []string{v.cluster.SecurityGroup}
	}
	if n.Pod != "" {
		spec.Secondary = 1
	}
	return spec
}

func (r *keeper) nodeConfig(n *node, nic *ec2api.Interface) worker.Config {
	c, zone := r.cluster, value(records.Find[ec2api.Subnet](r.vpc, n.Subnet)).Zone
	config := worker.Config{
		Cluster: c.Name, Region: r.Region, Name: n.Name, ProviderID: "aws:///" + zone + "/" + n.ID, Resources: n.Shape.Resources,
		Labels: map[string]string{"topology.kubernetes.io/region": r.Region, "topology.kubernetes.io/zone": zone},
		Taints: mapped(n.Taints, func(t api.Taint) worker.Taint {
			return worker.Taint{Key: *t.Key, Value: value(t.Value), Effect: taintEffects[*t.Effect]}
		}),
		Endpoint: c.Host, Servers: addressesOf(c.reachable()),
		ClusterCA: []byte(c.CA), CloudCA: r.CloudCA(), ServiceCIDR: c.Services,
		Addresses: mapped(nic.Addresses, func(a ec2api.Address) netip.Addr { return a.Private }),
		VPC:       mapped(value(records.Find[ec2api.VPC](r.vpc, c.VPC)).Blocks, func(b ec2api.Block) netip.Prefix { return b.CIDR }),
	}
	optional := []string{worker.AddonDNS, worker.AddonPodIdentity} // Fargate brings its own network
	if g := records.Find[nodegroup](r.Snapshot, n.Group); g != nil {
		optional = append(optional, worker.AddonCNI, worker.AddonProxy)
		config.Labels[groupLabel], config.Labels["eks.amazonaws.com/capacityType"] = g.Name, g.CapacityType
		config.Labels["node.kubernetes.io/instance-type"] = n.Shape.InstanceType
		config.NetworkPolicy = r.wantsPolicies()
	} else { // the pod may request all that its machine has, whatever the kubelet reserves for itself
		config.Resources.MilliCPU += 100
	}
	running := r.runningAddons()
	config.Without = filtered(optional, func(name string) bool { return !slices.Contains(running, name) })
	maps.Copy(config.Labels, n.Labels)
	return config
}

// nodeIdentity returns a node's user data, and issues its certificates and a session of its role. A node whose role is
// gone runs without a session.
func (r *keeper) nodeIdentity(ctx context.Context, n *node) (id worker.Identity, err error) {
	id.Bootstrap, err = r.bootstrapOf(n)
	if err != nil {
		return id, err
	}
	issue := func(s pki.Subject) []byte {
		s.Lifetime = nodeCertificateLifetime
		pair, issueErr := r.keys.CA.Issue(s)
		err = cmp.Or(err, issueErr)
		return []byte(pair.Certificate + pair.Key)
	}
	id.Kubelet = issue(pki.Subject{User: "system:node:" + n.Name, Groups: []string{"system:nodes"}})
	id.Serving = issue(pki.Subject{User: n.Name, Hosts: []string{n.Address.String(), n.Name}})
	id.Proxy = issue(pki.Subject{User: "system:kube-proxy"})
	if err != nil {
		return id, err
	}
	request := stsapi.ServiceRequest{
		Service: nodePrincipal, Source: value(records.Find[nodegroup](r.Snapshot, n.Group)).ARN,
		Role: n.Role, Name: n.ID, Lifetime: worker.SessionLifetime,
	}
	if f := records.Find[fargateProfile](r.Snapshot, n.Group); f != nil {
		request.Service, request.Source = fargatePrincipal, f.ARN
	} else { // on AWS, a node is an instance that uses IMDSv2
		instance := aws.ARN{Service: "ec2", Region: r.Region, Account: n.Account, Resource: "instance/" + n.ID}
		request.Claims = aws.Keys{
			"ec2:SourceInstanceARN":            {instance.String()},
			"ec2:RoleDelivery":                 {"2.0"},
			"aws:Ec2InstanceSourceVpc":         {r.cluster.VPC},
			"aws:Ec2InstanceSourcePrivateIPv4": {n.Address.String()},
		}
	}
	session, token, err := r.Sessions.AssumeForService(ctx, request)
	if err == nil {
		id.Role = worker.Session{AccessKeyID: session.AccessKeyID, Secret: session.Secret, Token: token, Expires: session.Expires}
	} else if errors.Is(err, stsapi.ErrNotTrusted) {
		err = nil
	}
	return id, err
}
