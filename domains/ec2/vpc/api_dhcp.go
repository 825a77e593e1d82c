package vpc

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// noOptions is the DHCP options ID of a VPC without an option set.
const noOptions = "default"

// minLeaseSeconds is the minimum lease time of an IPv6 address.
const minLeaseSeconds = 140

func (v *View) dhcpOptions(r *ec2api.DHCPOptions) api.DhcpOptions {
	out := api.DhcpOptions{
		DhcpConfigurations: []api.DhcpConfiguration{},
		DhcpOptionsId:      new(r.ID),
		OwnerId:            new(r.Account),
		Tags:               core.APITags(r.Tags),
	}
	for _, o := range r.Options {
		c := api.DhcpConfiguration{Key: new(o.Name)}
		for _, text := range o.Values {
			c.Values = append(c.Values, api.AttributeValue{Value: &text})
		}
		out.DhcpConfigurations = append(out.DhcpConfigurations, c)
	}
	return out
}

func dhcpListing() resource.Listing[api.DhcpOptions] {
	type options = api.DhcpOptions
	return resource.Listing[options]{
		Operation: api.OpDescribeDhcpOptions,
		Param:     "dhcpOptionsIds",
		ID:        func(o *options) string { return *o.DhcpOptionsId },
		Missing:   core.Kinds().OfRecord(ec2api.KindDHCPOptions).Missing,
		Tags:      func(o *options) []resource.Tag { return core.TagsOf(o.Tags) },
		Members: "dhcp-options-id=DhcpOptionsId owner-id=OwnerId key=DhcpConfigurations.Key " +
			"value=DhcpConfigurations.Values.Value",
	}
}

// DescribeDhcpOptions lists the account's sets of DHCP options.
func (s *Service) DescribeDhcpOptions(ctx context.Context, call *aws.Call,
	in *api.DescribeDhcpOptionsRequest) (*api.DescribeDhcpOptionsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	query := core.Query{IDs: in.DhcpOptionsIds, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.ListRecords(s.deps.Sealer, call, dhcpListing(), query, v.Snapshot, v.dhcpOptions)
	return &api.DescribeDhcpOptionsResult{DhcpOptions: page, NextToken: next}, err
}

// defaultOptions returns the option set for new VPCs, and creates it if necessary.
func (c *Change) defaultOptions() *ec2api.DHCPOptions {
	if o := records.FindBy[ec2api.DHCPOptions](c.Records, ec2api.ByDefault.Is("true")); o != nil {
		return o
	}
	o := &ec2api.DHCPOptions{
		Head:    c.NewHead(ec2api.KindDHCPOptions, nil),
		Default: true,
		Options: []ec2api.DHCPOption{
			{Name: "domain-name", Values: []string{ec2api.PrivateDomain(c.s.region.Name)}},
			{Name: "domain-name-servers", Values: []string{ec2api.ProvidedDNS}},
		},
	}
	c.Put(o)
	return o
}

// CreateDhcpOptions creates a set of DHCP options.
func (s *Service) CreateDhcpOptions(ctx context.Context, call *aws.Call,
	in *api.CreateDhcpOptionsRequest) (*api.CreateDhcpOptionsResult, error) {
	if err := s.RequireCapability(netdriver.CapGuestServices); err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeDhcpOptions, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	var options []ec2api.DHCPOption
	for _, c := range in.DhcpConfigurations {
		o := ec2api.DHCPOption{Name: resource.Value(c.Key), Values: c.Values}
		if err := checkOption(o); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(options, func(other ec2api.DHCPOption) bool { return other.Name == o.Name }) {
			return nil, aws.Errorf("InvalidParameterValue", "The option %s is specified twice.", o.Name)
		}
		options = append(options, o)
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateDhcpOptionsResult, error) {
		o := &ec2api.DHCPOptions{Head: c.NewHead(ec2api.KindDHCPOptions, tags), Options: options}
		c.Put(o)
		rendered := c.view().dhcpOptions(o)
		return &api.CreateDhcpOptionsResult{DhcpOptions: &rendered}, nil
	})
}

// checkOption validates a DHCP option.
func checkOption(o ec2api.DHCPOption) error {
	bad := func(reason string) error {
		return aws.Errorf("InvalidParameterValue", "Value (%s) for parameter %s is invalid. %s",
			resource.Clip(resource.Value(firstOf(o.Values))), resource.Clip(o.Name), reason)
	}
	switch o.Name {
	case "domain-name":
		if len(o.Values) != 1 || o.Values[0] == "" || len(o.Values[0]) > 253 {
			return bad("It must be a single domain name.")
		}
	case "domain-name-servers", "ntp-servers", "netbios-name-servers":
		maximum := 4
		ipv4 := 0
		ipv6 := 0
		if o.Name == "ntp-servers" {
			maximum = 8
		}
		if len(o.Values) < 1 || len(o.Values) > maximum {
			return bad(fmt.Sprintf("It must have 1 to %d addresses.", maximum))
		}
		for _, text := range o.Values {
			a, err := netip.ParseAddr(text)
			if a.Is6() {
				ipv6++
			} else {
				ipv4++
			}
			switch {
			case text == ec2api.ProvidedDNS && o.Name == "domain-name-servers":
			case err != nil || a.Zone() != "" || a.Is4In6():
				return bad("It must contain IP addresses.")
			case a.Is6() && o.Name == "netbios-name-servers": // NetBIOS has no IPv6 form
				return bad("It must contain IPv4 addresses.")
			case max(ipv4, ipv6) > 4:
				return bad("It must have up to four IPv4 and up to four IPv6 addresses.")
			}
		}
	case "netbios-node-type":
		if len(o.Values) != 1 || !slices.Contains([]string{"1", "2", "4", "8"}, o.Values[0]) {
			return bad("It must be 1, 2, 4 or 8.")
		}
	case "ipv6-address-preferred-lease-time":
		if seconds, err := strconv.ParseInt(resource.Value(firstOf(o.Values)), 10, 32); len(o.Values) != 1 ||
			err != nil || seconds < minLeaseSeconds {
			return bad(fmt.Sprintf("It must be a number of seconds from %d to %d.", minLeaseSeconds, math.MaxInt32))
		}
	default:
		return bad("The options are domain-name, domain-name-servers, ntp-servers, netbios-name-servers, " +
			"netbios-node-type and ipv6-address-preferred-lease-time.")
	}
	return nil
}

func firstOf(list []string) *string {
	if len(list) == 0 {
		return nil
	}
	return &list[0]
}

// DeleteDhcpOptions deletes an option set that no VPC uses.
func (s *Service) DeleteDhcpOptions(ctx context.Context, call *aws.Call,
	in *api.DeleteDhcpOptionsRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		o, err := core.Find[ec2api.DHCPOptions](c.Records, in.DhcpOptionsId)
		if err != nil {
			return nil, err
		}
		if vpc := records.First(c.Records, func(v *ec2api.VPC) bool { return v.DHCPOptions == o.ID }); vpc != nil {
			return nil, aws.Errorf("DependencyViolation",
				"The dhcpOptions '%s' has dependencies and cannot be deleted: %s.", o.ID, vpc.ID)
		}
		c.Delete(o)
		return &core.None{}, nil
	})
}

// AssociateDhcpOptions sets the option set of a VPC. The ID "default" means none.
func (s *Service) AssociateDhcpOptions(ctx context.Context, call *aws.Call,
	in *api.AssociateDhcpOptionsRequest) (*core.None, error) {
	return update(ctx, s, call, func(c *Change) (*core.None, error) {
		vpc, err := core.Edit[ec2api.VPC](c.Change, in.VpcId)
		if err != nil {
			return nil, err
		}
		vpc.DHCPOptions = resource.Value(in.DhcpOptionsId)
		if vpc.DHCPOptions != noOptions {
			o, err := core.Find[ec2api.DHCPOptions](c.Records, in.DhcpOptionsId)
			if err != nil {
				return nil, err
			}
			if err := s.RequireCapability(netdriver.CapGuestServices); err != nil && !o.Default {
				return nil, err
			}
		}
		c.Put(vpc)
		return &core.None{}, nil
	})
}
