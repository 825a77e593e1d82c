package spec

import (
	"crypto/rand"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Limits of one API.
const (
	MaxRoutes       = 300
	MaxIntegrations = 300
	MaxAuthorizers  = 10
)

// Default is the key of the catch-all route, and the name of the stage at the root of an API's URL.
const Default = "$default"

// Definition is what a deployment captures. Only the Put and Delete methods change it, and they keep it valid.
type Definition struct {
	Routes       []api.Route       `json:"routes,omitzero"`
	Integrations []api.Integration `json:"integrations,omitzero"`
	Authorizers  []api.Authorizer  `json:"authorizers,omitzero"`
}

// NewID returns a random identifier of lowercase letters and digits.
func NewID(length int) string { return strings.ToLower(rand.Text()[:length]) }

// Invalid returns a BadRequestException.
func Invalid(format string, args ...any) *aws.Error {
	return aws.Errorf(api.CodeBadRequestException, format, args...)
}

// Conflict returns a ConflictException.
func Conflict(format string, args ...any) *aws.Error {
	return aws.Errorf(api.CodeConflictException, format, args...)
}

// NotFound returns the error for an unknown identifier.
func NotFound(noun, id string) *aws.Error {
	return aws.Errorf(api.CodeNotFoundException, "Invalid %s identifier specified %s", noun, resource.Clip(id))
}

// LimitExceeded returns the error for one resource too many.
func LimitExceeded(plural string, limit int) *aws.Error {
	return Conflict("Maximum number of %s has been reached. The limit is %d.", plural, limit)
}

// Route returns the route with an ID. The pointer leads into d.
func (d *Definition) Route(id string) (*api.Route, error) {
	return find(d.Routes, "route", id, func(r *api.Route) *string { return r.RouteId })
}

// RouteByKey returns the route with a key, or nil.
func (d *Definition) RouteByKey(key string) *api.Route {
	route, _ := find(d.Routes, "route", key, func(r *api.Route) *string { return r.RouteKey })
	return route
}

// Integration returns the integration with an ID. The pointer leads into d.
func (d *Definition) Integration(id string) (*api.Integration, error) {
	return find(d.Integrations, "Integration", id, func(i *api.Integration) *string { return i.IntegrationId })
}

// Authorizer returns the authorizer with an ID. The pointer leads into d.
func (d *Definition) Authorizer(id string) (*api.Authorizer, error) {
	return find(d.Authorizers, "authorizer", id, func(a *api.Authorizer) *string { return a.AuthorizerId })
}

// Roles returns the ARNs of the roles that the integrations and authorizers use.
func (d *Definition) Roles() []string {
	var roles []string
	for _, i := range d.Integrations {
		roles = append(roles, resource.Value(i.CredentialsArn))
	}
	for _, a := range d.Authorizers {
		roles = append(roles, resource.Value(a.AuthorizerCredentialsArn))
	}
	slices.Sort(roles)
	return slices.DeleteFunc(slices.Compact(roles), func(arn string) bool { return arn == "" })
}

func find[T any](items []T, noun, id string, idOf func(*T) *string) (*T, error) {
	for i := range items {
		if *idOf(&items[i]) == id {
			return &items[i], nil
		}
	}
	return nil, NotFound(noun, id)
}

// put replaces existing with item, or appends item if existing is nil.
func put[T any](items *[]T, existing, item *T, plural string, limit int) error {
	if existing != nil {
		*existing = *item
		return nil
	}
	if len(*items) >= limit {
		return LimitExceeded(plural, limit)
	}
	*items = append(*items, *item)
	return nil
}

// DropEmpty sets empty strings to nil. Updates clear a member by sending an empty string.
func DropEmpty(members ...**string) {
	for _, member := range members {
		if resource.Value(*member) == "" {
			*member = nil
		}
	}
}

// CheckLength rejects a text that is longer than limit bytes.
func CheckLength(member string, text *string, limit int) error {
	if len(resource.Value(text)) > limit {
		return Invalid("%s must be at most %d characters long.", member, limit)
	}
	return nil
}

func checkRole(member string, role *string) error {
	if role == nil {
		return nil
	}
	arn, err := aws.ParseARN(*role)
	if err != nil || arn.Service != "iam" || !aws.IsAccount(arn.Account) || !strings.HasPrefix(arn.Resource, "role/") {
		return Invalid("%s must be the ARN of an IAM role.", member)
	}
	return nil
}
