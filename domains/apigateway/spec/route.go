package spec

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// TargetPrefix precedes the ID of an integration in a route's Target.
const TargetPrefix = "integrations/"

const anyMethod = "ANY"

var (
	routeKeyPattern = regexp.MustCompile(`^(ANY|GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS) /\S*$`)
	segmentPattern  = regexp.MustCompile(`^(\{[\w.:-]+\+?\}|[^{}?#]+)$`)
	variablePattern = regexp.MustCompile(`\{([\w.:-]+)(\+?)\}`)
)

// PutRoute validates a route, fills in its defaults and adds it, or replaces the route with its ID.
func (d *Definition) PutRoute(r *api.Route) error {
	r.RouteId = cmp.Or(r.RouteId, new(NewID(7)))
	DropEmpty(&r.Target, &r.AuthorizerId, &r.OperationName, &r.AuthorizationType, &r.ModelSelectionExpression,
		&r.RouteResponseSelectionExpression)
	r.AuthorizationType = cmp.Or(r.AuthorizationType, new(api.AuthorizationTypeNONE))
	if resource.Value(r.ApiKeyRequired) || r.ModelSelectionExpression != nil || len(r.RequestModels) > 0 ||
		len(r.RequestParameters) > 0 || r.RouteResponseSelectionExpression != nil {
		return Invalid("ApiKeyRequired, models, request parameters and route responses are not supported for HTTP APIs.")
	}
	r.ApiKeyRequired = new(false)
	if err := CheckLength("OperationName", r.OperationName, 64); err != nil {
		return err
	}
	if err := d.checkRouteKey(r); err != nil {
		return err
	}
	if r.Target != nil {
		id, hasPrefix := strings.CutPrefix(*r.Target, TargetPrefix)
		if _, err := d.Integration(id); err != nil || !hasPrefix {
			return Invalid("Invalid Integration identifier specified. Target must be integrations/<IntegrationId>.")
		}
	}
	if err := d.checkAuthorization(r); err != nil {
		return err
	}
	existing, _ := d.Route(*r.RouteId)
	if existing != nil && resource.Value(existing.ApiGatewayManaged) && *existing.RouteKey != *r.RouteKey {
		return Invalid("The key of a route that is managed by API Gateway cannot be changed.")
	}
	return put(&d.Routes, existing, r, "Routes for this API", MaxRoutes)
}

func (d *Definition) checkRouteKey(r *api.Route) error {
	key := resource.Value(r.RouteKey)
	if key != Default && (!routeKeyPattern.MatchString(key) || len(key) > 512) {
		return Invalid(`The provided route key is not formatted properly for HTTP protocol. ` +
			`Format should be "<HTTP METHOD> /<RESOURCE PATH>" or "$default"`)
	}
	if _, path, _ := strings.Cut(key, " /"); path != "" {
		segments := strings.Split(path, "/")
		for i, segment := range segments {
			if !segmentPattern.MatchString(segment) {
				return Invalid("Part of the given route key path is empty or malformed: %q.", segment)
			}
			if kindOf(segment) == greedySegment && i < len(segments)-1 {
				return Invalid("Greedy variables may only be in the last position of the route key.")
			}
		}
	}
	shape := routeShape(key)
	for _, other := range d.Routes {
		if *other.RouteId != *r.RouteId && routeShape(*other.RouteKey) == shape {
			return Conflict("Route with key %s already exists for this API", *other.RouteKey)
		}
	}
	return nil
}

// routeShape removes the names of variables. Routes of one shape match the same requests.
func routeShape(key string) string { return variablePattern.ReplaceAllString(key, "{$2}") }

func (d *Definition) checkAuthorization(r *api.Route) error {
	kind := *r.AuthorizationType
	if len(r.AuthorizationScopes) > 10 {
		return Invalid("A route can have at most 10 authorization scopes.")
	}
	if kind != api.AuthorizationTypeJWT && len(r.AuthorizationScopes) > 0 {
		return Invalid("Authorization scopes are only valid for the JWT authorization type.")
	}
	// A route keeps an authorizer that its type does not use, because Terraform compares it with the configuration.
	unused := kind == api.AuthorizationTypeNONE || kind == api.AuthorizationTypeAwsIam
	if unused && r.AuthorizerId == nil {
		return nil
	}
	authorizer, err := d.Authorizer(resource.Value(r.AuthorizerId))
	if err != nil {
		return Invalid("Invalid authorizer ID specified. Setting the authorization type to CUSTOM or JWT requires " +
			"a valid authorizer.")
	}
	if !unused && (kind == api.AuthorizationTypeJWT) != (*authorizer.AuthorizerType == api.AuthorizerTypeJWT) {
		return Invalid("The authorization type %s does not match the authorizer's type %s.",
			kind, *authorizer.AuthorizerType)
	}
	return nil
}

// DeleteRoute removes a route.
func (d *Definition) DeleteRoute(id string) error {
	if _, err := d.Route(id); err != nil {
		return err
	}
	d.Routes = slices.DeleteFunc(d.Routes, func(r api.Route) bool { return *r.RouteId == id })
	return nil
}
