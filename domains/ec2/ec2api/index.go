package ec2api

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/records"
)

// The fields by which records are indexed. Each comment names the parts of the value.
const (
	// ByName is the exact name.
	ByName records.Field = "name"
	// ByGroupName is the VPC's ID and the security group's name in lower case.
	ByGroupName records.Field = "group-name"
	// ByVPC is the VPC's ID.
	ByVPC records.Field = "vpc"
	// BySubnet is the subnet's ID.
	BySubnet records.Field = "subnet"
	// ByGroup is the ID of a security group that an interface has, or that a group's rule refers to.
	ByGroup records.Field = "group"
	// ByRule is the ID of a security group's rule.
	ByRule records.Field = "rule"
	// ByPrivate is the subnet's ID and an IPv4 address; for an elastic IP, the interface's ID and that address.
	ByPrivate records.Field = "private"
	// ByIPv6 is the subnet's ID and an IPv6 address.
	ByIPv6 records.Field = "ipv6"
	// ByPublic is a public address.
	ByPublic records.Field = "public"
	// ByInstance is the ID of the instance that an interface or a volume is attached to.
	ByInstance records.Field = "instance"
	// ByRequester is the service that manages an interface.
	ByRequester records.Field = "requester"
	// BySegment is a VPC's segment in decimal.
	BySegment records.Field = "segment"
	// ByParent is the ID of an instance's reservation, a version's launch template or a flow log's resource.
	ByParent records.Field = "parent"
	// ByDefault is "true" for an account's default VPC, subnets and DHCP options.
	ByDefault records.Field = "default"
)

func defaultTerm(isDefault bool) records.Term {
	if isDefault {
		return ByDefault.Is("true")
	}
	return records.Term{}
}

// IndexTerms implements records.Indexed.
func (v *VPC) IndexTerms() []records.Term {
	return []records.Term{BySegment.Is(strconv.Itoa(int(v.Segment))), defaultTerm(v.Default)}
}

// IndexTerms implements records.Indexed.
func (s *Subnet) IndexTerms() []records.Term {
	return []records.Term{ByVPC.Is(s.VPC), defaultTerm(s.Default)}
}

// IndexTerms implements records.Indexed.
func (o *DHCPOptions) IndexTerms() []records.Term { return []records.Term{defaultTerm(o.Default)} }

// IndexTerms implements records.Indexed.
func (r *Reservation) IndexTerms() []records.Term { return []records.Term{BySubnet.Is(r.Subnet)} }

// IndexTerms implements records.Indexed.
func (g *InternetGateway) IndexTerms() []records.Term { return []records.Term{ByVPC.Is(g.VPC)} }

// IndexTerms implements records.Indexed.
func (t *RouteTable) IndexTerms() []records.Term { return []records.Term{ByVPC.Is(t.VPC)} }

// IndexTerms implements records.Indexed.
func (a *NetworkACL) IndexTerms() []records.Term { return []records.Term{ByVPC.Is(a.VPC)} }

// IndexTerms implements records.Indexed.
func (e *Endpoint) IndexTerms() []records.Term { return []records.Term{ByVPC.Is(e.VPC)} }

// IndexTerms implements records.Indexed.
func (l *FlowLog) IndexTerms() []records.Term { return []records.Term{ByParent.Is(l.Resource)} }

// IndexTerms implements records.Indexed.
func (g *SecurityGroup) IndexTerms() []records.Term {
	terms := make([]records.Term, 0, 1+len(g.Rules))
	terms = append(terms, ByGroupName.Is(g.VPC, strings.ToLower(g.Name)))
	for i := range g.Rules {
		rule := &g.Rules[i]
		terms = append(terms, ByRule.Is(rule.ID))
		if rule.Group != "" && rule.Group != g.ID {
			terms = append(terms, ByGroup.Is(rule.Group))
		}
	}
	return terms
}

// IndexTerms implements records.Indexed.
func (i *Interface) IndexTerms() []records.Term {
	terms := []records.Term{ByRequester.Is(i.Requester)}
	for _, a := range i.Addresses {
		terms = append(terms, ByPrivate.Is(i.Subnet, a.Private.String()))
		if a.Public.IsValid() {
			terms = append(terms, ByPublic.Is(a.Public.String()))
		}
	}
	for _, a := range i.IPv6 {
		terms = append(terms, ByIPv6.Is(i.Subnet, a.String()))
	}
	for _, group := range i.Groups {
		terms = append(terms, ByGroup.Is(group))
	}
	if i.Attachment != nil {
		terms = append(terms, ByInstance.Is(i.Attachment.Instance))
	}
	return terms
}

// IndexTerms implements records.Indexed.
func (e *ElasticIP) IndexTerms() []records.Term {
	terms := []records.Term{ByPublic.Is(e.Address.String())}
	if e.Interface != "" {
		terms = append(terms, ByPrivate.Is(e.Interface, e.Private.String()))
	}
	return terms
}

// IndexTerms implements records.Indexed.
func (i *Instance) IndexTerms() []records.Term { return []records.Term{ByParent.Is(i.Reservation)} }

// IndexTerms implements records.Indexed.
func (k *KeyPair) IndexTerms() []records.Term { return []records.Term{ByName.Is(k.Name)} }

// IndexTerms implements records.Indexed.
func (t *LaunchTemplate) IndexTerms() []records.Term { return []records.Term{ByName.Is(t.Name)} }

// IndexTerms implements records.Indexed.
func (v *TemplateVersion) IndexTerms() []records.Term { return []records.Term{ByParent.Is(v.Template)} }

// IndexTerms implements records.Indexed.
func (g *PlacementGroup) IndexTerms() []records.Term { return []records.Term{ByName.Is(g.Name)} }

// IndexTerms implements records.Indexed.
func (i *Image) IndexTerms() []records.Term { return []records.Term{ByName.Is(i.Name)} }

// IndexTerms implements records.Indexed.
func (v *Volume) IndexTerms() []records.Term {
	if v.Attachment == nil {
		return nil
	}
	return []records.Term{ByInstance.Is(v.Attachment.Instance)}
}

// GroupNamed returns the security group with exactly this name in a VPC, or nil.
func GroupNamed(resources *records.Snapshot, vpc, name string) *SecurityGroup {
	for g := range records.Where[SecurityGroup](resources, ByGroupName.Is(vpc, strings.ToLower(name))) {
		if g.Name == name {
			return g
		}
	}
	return nil
}

// InterfacesOf returns the interfaces of an instance or another guest, sorted by device index.
func InterfacesOf(resources *records.Snapshot, instance string) []*Interface {
	return slices.SortedFunc(records.Where[Interface](resources, ByInstance.Is(instance)), func(a, b *Interface) int {
		return cmp.Compare(a.Attachment.DeviceIndex, b.Attachment.DeviceIndex)
	})
}

// AddressInUse reports whether an interface in a subnet has a private IPv4 or an IPv6 address.
func AddressInUse(resources *records.Snapshot, subnet string, a netip.Addr) bool {
	field := ByPrivate
	if a.Is6() {
		field = ByIPv6
	}
	return records.FindBy[Interface](resources, field.Is(subnet, a.String())) != nil
}

// AffectsHosts is a records.Filter for the loops that run instances and networks. It leaves out the creation of a
// resource that has no effect until a later change makes something use it.
func AffectsHosts(_ *records.Snapshot, before, after any) bool {
	if before != nil {
		return true
	}
	switch r := after.(type) {
	case *KeyPair, *LaunchTemplate, *TemplateVersion, *PlacementGroup, *DHCPOptions, *SecurityGroup:
		return false
	case *Volume:
		return r.Used || r.Attachment != nil || r.Deleting
	case *Interface:
		isPublic := func(a Address) bool { return a.Public.IsValid() }
		return r.Type != "interface" || r.Attachment != nil || r.Requester != "" ||
			slices.ContainsFunc(r.Addresses, isPublic)
	}
	return true
}
