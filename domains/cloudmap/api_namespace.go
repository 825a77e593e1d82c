package cloudmap

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// soaTTL is how long resolvers remember that a name is missing. It is AWS's default for private namespaces.
const soaTTL int64 = 15

// requireUpgrade rejects what older nodes would misread or drop, until all nodes support it.
func (s *Service) requireUpgrade(what string) error {
	if s.deps.Host.FormatEnabled(formats.ExtendedSettings) {
		return nil
	}
	return invalid(formats.NotEnabled, what)
}

// setSOA stores the TTL of a request, if it has one.
func (s *Service) setSOA(n *namespace, ttl *int64) error {
	switch {
	case ttl == nil:
		return nil
	case *ttl == soaTTL:
		n.SOATTL = nil
		return nil
	}
	n.SOATTL = ttl
	return s.requireUpgrade("SOA TTLs other than 15")
}

// CreatePrivateDnsNamespace begins a namespace. The operation fails if Route 53 refuses its zone.
func (s *Service) CreatePrivateDnsNamespace(ctx context.Context, call *aws.Call,
	in *api.CreatePrivateDnsNamespaceRequest) (*api.CreatePrivateDnsNamespaceResponse, error) {
	n := namespace{
		Name:        *in.Name,
		VPC:         *in.Vpc,
		Description: in.Description,
		Creator:     resource.Value(in.CreatorRequestId),
	}
	if n.VPC == "" { // its zone would be public
		return nil, invalid("Vpc cannot be empty.")
	}
	if in.Properties != nil {
		if err := s.setSOA(&n, in.Properties.DnsProperties.SOA.TTL); err != nil {
			return nil, err
		}
	}
	id, err := s.createNamespace(ctx, call, n, in.Tags)
	return &api.CreatePrivateDnsNamespaceResponse{OperationId: id}, err
}

// CreatePublicDnsNamespace begins a namespace with a public hosted zone.
func (s *Service) CreatePublicDnsNamespace(ctx context.Context, call *aws.Call,
	in *api.CreatePublicDnsNamespaceRequest) (*api.CreatePublicDnsNamespaceResponse, error) {
	n := namespace{
		Type:        api.NamespaceTypeDnsPublic,
		Name:        *in.Name,
		Description: in.Description,
		Creator:     resource.Value(in.CreatorRequestId),
	}
	if in.Properties != nil {
		if err := s.setSOA(&n, in.Properties.DnsProperties.SOA.TTL); err != nil {
			return nil, err
		}
	}
	id, err := s.createNamespace(ctx, call, n, in.Tags)
	return &api.CreatePublicDnsNamespaceResponse{OperationId: id}, err
}

// CreateHttpNamespace creates a namespace without DNS, whose instances only DiscoverInstances finds.
func (s *Service) CreateHttpNamespace(ctx context.Context, call *aws.Call,
	in *api.CreateHttpNamespaceRequest) (*api.CreateHttpNamespaceResponse, error) {
	n := namespace{
		Type:        api.NamespaceTypeHTTP,
		Name:        *in.Name,
		Description: in.Description,
		Creator:     resource.Value(in.CreatorRequestId),
	}
	id, err := s.createNamespace(ctx, call, n, in.Tags)
	return &api.CreateHttpNamespaceResponse{OperationId: id}, err
}

func (n *namespace) checkName() error {
	if !n.httpOnly() {
		return checkName(n.Name)
	}
	if n.Name == "" || strings.ContainsFunc(n.Name, func(r rune) bool { return r < '!' || r > '~' }) {
		return invalid("The name of an HTTP namespace must consist of visible ASCII characters.")
	}
	return nil
}

// conflictsWith reports whether two namespaces cannot both exist. An HTTP namespace is found only by its name, so it
// shares that with no other.
func (n *namespace) conflictsWith(other *namespace) bool {
	if n.httpOnly() || other.httpOnly() {
		return n.Name == other.Name
	}
	return canonical(n.Name) == canonical(other.Name) && n.VPC == other.VPC
}

// createNamespace stores a new namespace, and returns the ID of its operation.
func (s *Service) createNamespace(ctx context.Context, call *aws.Call, n namespace, given []api.Tag) (*string, error) {
	if n.Type != "" {
		if err := s.requireUpgrade("HTTP and public namespaces"); err != nil {
			return nil, err
		}
	}
	tags, err := tagRules().Add(nil, resource.TagsFrom(given))
	if err := cmp.Or(err, n.checkName()); err != nil {
		return nil, err
	}
	return change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*string, error) {
		switch old := records.First(now, n.conflictsWith); {
		case old == nil:
		case n.Creator != "" && old.Creator == n.Creator && old.Type == n.Type:
			return &old.Creation, nil
		default:
			return nil, &aws.Error{
				Code: api.CodeNamespaceAlreadyExists, Message: "A namespace with this name already exists.",
				Detail: &api.NamespaceAlreadyExists{NamespaceId: &old.ID, CreatorRequestId: &old.Creator},
			}
		}
		created := n
		created.Head = newHead(call, "ns-", tags)
		created.Creation = *created.begin(tx, call, api.OperationTypeCreateNamespace)
		tx.Put(&created)
		return &created.Creation, nil
	})
}

func (n *namespace) begin(tx *records.Tx, call *aws.Call, kind string) *string {
	return begin(tx, call, kind, n.ID, map[string]string{targetNamespace: n.ID})
}

func (n *namespace) summary(now *records.Snapshot, call *aws.Call) api.NamespaceSummary {
	dns := &api.DnsProperties{}
	if !n.httpOnly() {
		dns = &api.DnsProperties{HostedZoneId: &n.Zone, SOA: &api.SOA{TTL: cmp.Or(n.SOATTL, new(soaTTL))}}
	}
	return api.NamespaceSummary{
		Id: &n.ID, Arn: new(typeOf(call.Region, kindNamespace).ARN(n.Account, n.ID)),
		Name: &n.Name, Description: n.Description,
		Type: new(n.apiType()), CreateDate: &n.Created, ResourceOwner: &n.Account,
		ServiceCount: new(int32(len(registriesOf(now, n.ID)))),
		Properties: &api.NamespaceProperties{
			DnsProperties:  dns,
			HttpProperties: &api.HttpProperties{HttpName: &n.Name},
		},
	}
}

// GetNamespace describes a namespace.
func (s *Service) GetNamespace(ctx context.Context, call *aws.Call,
	in *api.GetNamespaceRequest) (*api.GetNamespaceResponse, error) {
	now, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	n, err := findNamespace(now, call, *in.Id)
	if err != nil {
		return nil, err
	}
	v := n.summary(now, call)
	return &api.GetNamespaceResponse{Namespace: &api.Namespace{
		Id: v.Id, Arn: v.Arn, Name: v.Name, Description: v.Description, Type: v.Type, CreateDate: v.CreateDate,
		ResourceOwner: v.ResourceOwner, ServiceCount: v.ServiceCount, Properties: v.Properties,
		CreatorRequestId: resource.Optional(n.Creator),
	}}, nil
}

// ListNamespaces lists namespaces.
func (s *Service) ListNamespaces(ctx context.Context, call *aws.Call,
	in *api.ListNamespacesRequest) (*api.ListNamespacesResponse, error) {
	now, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	all := slices.Collect(records.Each[namespace](now))
	all = slices.DeleteFunc(all, func(n *namespace) bool { return !n.usable() })
	for _, f := range in.Filters {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		matches, err := matcher(f.Condition, f.Values)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(n *namespace) bool {
			switch *f.Name {
			case "TYPE":
				return !matches(n.apiType())
			case "RESOURCE_OWNER":
				return !matches("SELF")
			}
			return !matches(n.Name)
		})
	}
	out := &api.ListNamespacesResponse{Namespaces: []api.NamespaceSummary{}}
	all, out.NextToken, err = page(s, call, in.MaxResults, in.NextToken, all, func(n *namespace) string { return n.ID })
	for _, n := range all {
		out.Namespaces = append(out.Namespaces, n.summary(now, call))
	}
	return out, err
}

// UpdatePrivateDnsNamespace changes the description and the SOA TTL.
func (s *Service) UpdatePrivateDnsNamespace(ctx context.Context, call *aws.Call,
	in *api.UpdatePrivateDnsNamespaceRequest) (*api.UpdatePrivateDnsNamespaceResponse, error) {
	update := namespaceUpdate{id: *in.Id, apiType: api.NamespaceTypeDnsPrivate, description: in.Namespace.Description}
	if p := in.Namespace.Properties; p != nil {
		update.ttl = p.DnsProperties.SOA.TTL
	}
	id, err := s.updateNamespace(ctx, call, update)
	return &api.UpdatePrivateDnsNamespaceResponse{OperationId: id}, err
}

// UpdatePublicDnsNamespace changes the description and the SOA TTL.
func (s *Service) UpdatePublicDnsNamespace(ctx context.Context, call *aws.Call,
	in *api.UpdatePublicDnsNamespaceRequest) (*api.UpdatePublicDnsNamespaceResponse, error) {
	update := namespaceUpdate{id: *in.Id, apiType: api.NamespaceTypeDnsPublic, description: in.Namespace.Description}
	if p := in.Namespace.Properties; p != nil {
		update.ttl = p.DnsProperties.SOA.TTL
	}
	id, err := s.updateNamespace(ctx, call, update)
	return &api.UpdatePublicDnsNamespaceResponse{OperationId: id}, err
}

// UpdateHttpNamespace changes the description.
func (s *Service) UpdateHttpNamespace(ctx context.Context, call *aws.Call,
	in *api.UpdateHttpNamespaceRequest) (*api.UpdateHttpNamespaceResponse, error) {
	update := namespaceUpdate{id: *in.Id, apiType: api.NamespaceTypeHTTP, description: in.Namespace.Description}
	id, err := s.updateNamespace(ctx, call, update)
	return &api.UpdateHttpNamespaceResponse{OperationId: id}, err
}

// namespaceUpdate is what the three update operations have in common.
type namespaceUpdate struct {
	id, apiType string
	description *string
	ttl         *int64
}

func (s *Service) updateNamespace(ctx context.Context, call *aws.Call, update namespaceUpdate) (*string, error) {
	return change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*string, error) {
		found, err := findNamespace(now, call, update.id)
		if err != nil {
			return nil, err
		}
		if found.apiType() != update.apiType {
			return nil, invalid("The namespace %s has the type %s, not %s.", found.ID, found.apiType(), update.apiType)
		}
		n := *found
		n.Description = cmp.Or(update.description, n.Description)
		if err := s.setSOA(&n, update.ttl); err != nil {
			return nil, err
		}
		tx.Put(&n)
		return n.begin(tx, call, api.OperationTypeUpdateNamespace), nil
	})
}

// DeleteNamespace deletes a namespace without services, and its zone.
func (s *Service) DeleteNamespace(ctx context.Context, call *aws.Call,
	in *api.DeleteNamespaceRequest) (*api.DeleteNamespaceResponse, error) {
	id, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*string, error) {
		found, err := findNamespace(now, call, *in.Id)
		if err != nil {
			return nil, err
		}
		if len(registriesOf(now, found.ID)) > 0 {
			return nil, aws.Errorf(api.CodeResourceInUse,
				"Namespace has associated services; delete the services before deleting the namespace")
		}
		n := *found
		n.Deleting = true
		tx.Put(&n)
		return n.begin(tx, call, api.OperationTypeDeleteNamespace), nil
	})
	return &api.DeleteNamespaceResponse{OperationId: id}, err
}

// ignoredSettings returns the SOA TTLs that the namespaces' zones do not have.
func ignoredSettings(now *records.Snapshot) (all []domainapi.IgnoredSetting) {
	for n := range records.Each[namespace](now) {
		if n.SOATTL != nil && !n.Deleting {
			all = append(all, domainapi.IgnoredSetting{
				Resource: "namespace " + n.ID,
				Name:     "SOA.TTL",
				Value:    strconv.FormatInt(*n.SOATTL, 10),
			})
		}
	}
	return all
}
