package iam

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// alwaysAllowed are operations that no policy forbids, because they tell or give a caller what it has.
func alwaysAllowed(service, name string) bool {
	return service == "sts" && (name == "GetCallerIdentity" || name == "GetSessionToken")
}

// Authorize decides whether a call may be carried out. A denial is an *aws.Error; it is given only by what was
// written until now, so that who has just been allowed something is not refused. A directory that cannot
// see the records answers ServiceUnavailable.
func (d *Directory) Authorize(ctx context.Context, a *aws.Authorization) error {
	if a.Call.IsService() {
		return d.authorizeService(ctx, a)
	}
	if a.Operation.Unsigned && a.Endpoint == nil { // the operation itself finds out who calls, and whether it may
		return nil
	}
	anonymous := a.Call.Principal == aws.Anonymous
	if !a.Operation.Unsigned && !anonymous {
		d.noteUse(a)
	}
	err := d.weigh(ctx, a)
	if _, denied := errors.AsType[*denial](err); !denied {
		return err
	}
	if anonymous && !a.Operation.Unsigned { // no policy of IAM can have changed that
		return &aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: "Access Denied"}
	}
	if err := d.catchUp(ctx); err != nil {
		return unseen(err)
	}
	err = d.weigh(ctx, a)
	if denied, ok := errors.AsType[*denial](err); ok {
		return d.answer(a, denied)
	}
	return err
}

// noteUse notes that a user's key or a role was used, whether the call is allowed or not.
func (d *Directory) noteUse(a *aws.Authorization) {
	account, id := a.Call.Account, a.AccessKeyID
	if session, ok := a.Session.(*stsapi.Session); ok {
		if session.Kind != stsapi.KindRole {
			return
		}
		id = session.IssuerID
	} else if a.Operation.Service == "" { // a service's further check within a call that is already noted
		return
	}
	d.use(account, id, a.Operation.SigningName(), a.Call.Region)
}

// unseen returns a 503 that wraps kvsync.ErrUnavailable, so that a calling service does not blame its target.
func unseen(err error) *aws.Error {
	if errors.Is(err, kvsync.ErrUnknownOutcome) { // of a barrier; the caller's own request had no effect
		err = errors.New(err.Error())
	}
	if !errors.Is(err, kvsync.ErrUnavailable) {
		err = fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
	}
	return aws.Unavailable("Policies are temporarily unavailable; try again.").WithCause(err)
}

// authorize decides with the known tags and keys. If known is nil and a policy tests them, it returns *lookupNeeded.
func (d *Directory) authorize(a *aws.Authorization, known *seen) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if err := d.readyLocked(); err != nil {
		return unseen(err)
	}
	if a.Endpoint == nil && alwaysAllowed(a.Operation.Service, a.Operation.Name) {
		return nil
	}
	caller, err := d.caller(a)
	if err != nil {
		return unseen(err)
	}
	action := a.Action
	if action == "" {
		action = a.Operation.IAMAction()
	}
	goesBy := caller.set
	if a.Endpoint != nil {
		p, err := d.cache.Parse(a.Endpoint.Policy, policy.Resource)
		if err != nil {
			return unseen(err)
		}
		caller.endpoint = &policy.Source{ID: a.Endpoint.ID, Policy: p}
		goesBy.Identity = append(slices.Clone(goesBy.Identity), *caller.endpoint)
	}
	if a.Operation.Unsigned {
		caller.conditionKeys()                // before they lose their principal
		caller.principal = policy.Principal{} // nobody yet
	}
	if a.Operation.Unsigned || alwaysAllowed(a.Operation.Service, a.Operation.Name) {
		return d.pass(a, caller, d.request(a, caller, action, a.Resources[0], nil))
	}
	if err := restricted(a); err != nil {
		return err
	}
	if known == nil {
		known = &seen{}
		if wanted := d.lookupsFor(a, &goesBy); wanted != (lookupNeeded{}) && len(outside(a)) > 0 {
			return new(wanted)
		}
	}
	caller.seen = *known
	full := d.view.complete
	if a.Operation.Service == "sts" { // who assumes a role has to know its path
		full = func(arn string) string { return arn }
	}
	for _, arn := range a.Resources {
		if err := d.decide(a, caller, action, full(arn), nil, nil); err != nil {
			return err
		}
	}
	if arn, h := d.view.renamed(a); h != nil {
		if err := d.decide(a, caller, action, arn, h, nil); err != nil {
			return err
		}
	}
	for _, p := range a.Needs {
		if err := d.decideNeed(a, caller, p, full(p.Resource)); err != nil {
			return err
		}
	}
	for _, role := range a.Passes {
		const associated = "iam:AssociatedResourceArn"
		keys := map[string][]string{"iam:PassedToService": {role.Service}, associated: {full(role.Resource)}}
		if a.ResourceKeys != nil { // the plan may have a synonym
			keys[associated] = append(keys[associated], a.ResourceKeys(role.ARN)[associated]...)
		}
		if err := d.decide(a, caller, "iam:PassRole", full(role.ARN), nil, keys); err != nil {
			return err
		}
	}
	return nil
}

// decideNeed decides a further permission on the resource with its complete ARN.
func (d *Directory) decideNeed(a *aws.Authorization, c *caller, need aws.Permission, arn string) error {
	if !need.DenyOnly {
		return d.decide(a, c, need.Action, arn, nil, need.Conditions)
	}
	unobserved := *a // the call does not require this permission
	unobserved.Observe = nil
	err := d.decide(&unobserved, c, need.Action, arn, nil, need.Conditions)
	denied, ok := errors.AsType[*denial](err)
	if !ok || denied.isSpecific(a) || d.keepsDenial(denied) {
		return err
	}
	err = d.pass(a, c, denied.request) // decide asks the VPC endpoint only after an Allow
	if denied, ok := errors.AsType[*denial](err); ok && !denied.isSpecific(a) && !d.keepsDenial(denied) {
		return nil
	}
	return err
}

// isSpecific reports whether a Deny names its resource, but none on which the call needs the same action.
func (d *denial) isSpecific(a *aws.Authorization) bool {
	if !d.decision.Explicit {
		return false
	}
	required := slices.Clone(a.Resources)
	for _, need := range a.Needs {
		if !need.DenyOnly && need.Action == d.request.Action {
			required = append(required, need.Resource)
		}
	}
	return d.decision.DeniesSpecifically(d.request, required)
}

// pass asks the policy of the VPC endpoint that a call came through, if it did. What the call needs besides is nothing that
// comes through.
func (d *Directory) pass(a *aws.Authorization, c *caller, r *policy.Request) error {
	if c.endpoint == nil || r.Action != a.Action && !strings.HasSuffix(r.Action, ":"+a.Operation.Name) {
		return nil
	}
	if c.endpoint.Policy.ByOrganization {
		if err := d.addOrganizationKeys(r); err != nil {
			return err
		}
	}
	if decision := policy.Pass(r, *c.endpoint); !decision.Allowed {
		return &denial{principal: a.Call.Principal, request: r, decision: decision, tells: true}
	}
	return nil
}

// restricted refuses what sessions of users may not call, whatever their policies say: all of IAM, as long as
// no MFA device has spoken for them, and of STS what would give them more time.
func restricted(a *aws.Authorization) error {
	session, _ := a.Session.(*stsapi.Session)
	if session == nil || session.Kind == stsapi.KindRole || session.Kind == KindConsole {
		return nil
	}
	if session.Kind == KindPasswordChange {
		if a.Operation.Service == "iam" && a.Operation.Name == "ChangePassword" {
			return nil
		}
		return &aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: "The password must be changed first."}
	}
	if a.Operation.Service == "iam" && session.MFA.IsZero() {
		return &aws.Error{Code: "InvalidClientTokenId", Status: http.StatusForbidden, Message: "The security token included in the request is invalid"}
	}
	if a.Operation.Service == "sts" && (session.Kind == stsapi.KindFederated || a.Operation.Name != "AssumeRole") {
		return &aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: "Cannot call " + a.Operation.Name + " with session credentials"}
	}
	return nil
}

// caller is who makes a call, with all that the records have on it.
type caller struct {
	principal policy.Principal
	// issuer is the ARN of the user or role, id its unique id.
	issuer, id string
	set        policy.Set
	// record and session may be nil. The view replaces records and never changes them, so they outlast d.mu.
	record  *head
	session *stsapi.Session
	userID  string
	// context caches conditionKeys.
	context map[string][]string
	// seen is of the resources of the call.
	seen seen
	// cost is the sum of policy.Cost over the decisions so far.
	cost int64
	// endpoint has the policy of the VPC endpoint that the call came through, nil for none.
	endpoint *policy.Source
}

// caller finds the caller's policies. d.mu is held.
func (d *Directory) caller(a *aws.Authorization) (*caller, error) {
	if a.Call.Principal == aws.Anonymous && !a.Operation.Unsigned {
		return anonymousCaller(), nil
	}
	c := &caller{}
	session, _ := a.Session.(*stsapi.Session)
	arn, issuerID := a.Call.Principal, a.Call.UserID
	c.principal = policy.Principal{Type: policy.User, Account: a.Call.Account, ARN: arn}
	if session != nil {
		arn, issuerID = session.Issuer, session.IssuerID
		switch session.Kind {
		case stsapi.KindRole:
			c.principal.Type, c.principal.Issuer = policy.AssumedRole, session.Issuer
		case stsapi.KindFederated:
			c.principal.Type, c.principal.Issuer = policy.FederatedUser, session.Issuer
		}
	}
	issuer, _ := aws.ParseARN(arn)
	kind, name := splitResource(issuer.Resource)
	var h *head
	var g *grants
	k := key(issuer.Account, kind, name)
	switch {
	case issuer.Resource == "root":
		if c.principal.Type == policy.User {
			c.principal.Type = policy.Root
		} else { // a federated user may do all that its session policies allow
			g = &grants{Attached: []string{administratorPolicy}}
		}
	case kind == kindUser:
		if u := d.view.users[k]; u != nil && u.ID == issuerID {
			h, g = &u.head, &u.grants
			if err := d.addGroups(c, u); err != nil {
				return nil, err
			}
			if err := d.addOwnPassword(a, c); err != nil {
				return nil, err
			}
		}
	case kind == kindRole:
		if r := d.view.roles[k]; r != nil && r.ID == issuerID {
			h, g = &r.head, &r.grants
		}
	}
	if err := d.addGrants(c, kind, name, g); err != nil {
		return nil, err
	}
	if err := d.addSession(c, session); err != nil {
		return nil, err
	}
	var err error
	if c.set.Control, err = d.view.controlsOf(a.Call.Account); err != nil {
		return nil, err
	}
	c.record = h
	c.session = session
	c.userID = a.Call.UserID
	c.issuer, c.id = arn, issuerID
	return c, nil
}

// find is lookup for the policies of an account.
func (d *Directory) find(account string) lookup {
	own := func(arn string) (string, error) {
		name, _ := localPolicy(account, arn)
		p := d.view.policies[key(account, kindPolicy, name)]
		if p == nil || p.arn("policy") != arn {
			return "", notFound(kindPolicy, arn)
		}
		return p.defaultDocument(), nil
	}
	return lookup{own: own, awsPolicies: d.awsPolicies, edition: d.edition}
}

// addGrants adds the policies and the boundary of the user or role itself.
func (d *Directory) addGrants(c *caller, kind, name string, g *grants) error {
	if g == nil {
		return nil
	}
	list, err := gather(kind, name, g, d.cache.Parse, d.find(c.principal.Account))
	if err != nil {
		return err
	}
	c.set.Identity = append(c.set.Identity, plain(list)...)
	if g.Boundary == "" {
		return nil
	}
	boundary, err := managedSource(g.Boundary, d.cache.Parse, d.find(c.principal.Account))
	if err == nil {
		c.set.Boundary = &boundary.Source
	}
	return err
}

// addGroups adds the policies of a user's groups.
func (d *Directory) addGroups(c *caller, u *userRecord) error {
	for _, id := range u.Groups {
		g := d.view.groups[d.view.groupIDs[u.Account+id]]
		if g == nil {
			continue
		}
		list, err := gather(kindGroup, g.Name, &g.grants, d.cache.Parse, d.find(u.Account))
		if err != nil {
			return err
		}
		c.set.Identity = append(c.set.Identity, plain(list)...)
	}
	return nil
}

// addSession adds the session policies. A managed one that is gone allows nothing any more.
func (d *Directory) addSession(c *caller, s *stsapi.Session) error {
	if s == nil || s.Kind != stsapi.KindFederated && len(s.Policies)+len(s.PolicyARNs) == 0 {
		return nil
	}
	c.set.Session = []policy.Source{}
	for _, document := range s.Policies {
		p, err := d.cache.Parse(document, policy.Identity)
		if err != nil {
			return err
		}
		c.set.Session = append(c.set.Session, policy.Source{ID: "session", Policy: p})
	}
	for _, arn := range s.PolicyARNs {
		one, err := managedSource(arn, d.cache.Parse, d.find(c.principal.Account))
		if code(err) != "" {
			continue
		}
		if err != nil {
			return err
		}
		c.set.Session = append(c.set.Session, one.Source)
	}
	return nil
}

// conditionKeys returns the caller's condition keys, which most policies never read.
func (c *caller) conditionKeys() map[string][]string {
	if c.context == nil {
		c.context = map[string][]string{}
		c.describe(c.issuer, c.record, c.session)
	}
	return c.context
}

// describe sets the condition keys of the caller.
func (c *caller) describe(arn string, h *head, s *stsapi.Session) {
	// Keys are the same in any case: a session's tag takes the place of its role's.
	set := func(key, value string) { c.context[strings.ToLower(key)] = []string{value} }
	if c.principal.Type == policy.FederatedUser {
		arn = c.principal.ARN
	}
	// Keys in lower case save an allocation each.
	set("aws:principalarn", arn)
	set("aws:principalaccount", c.principal.Account)
	set("aws:principaltype", principalType(c.principal.Type))
	set("aws:principalisawsservice", "false")
	set("aws:userid", c.userID)
	if c.principal.Type == policy.User && h != nil {
		set("aws:username", h.Name)
	}
	if h != nil && c.principal.Type != policy.FederatedUser {
		for _, t := range h.Tags {
			set("aws:PrincipalTag/"+t.Key, t.Value)
		}
	}
	if s == nil {
		return
	}
	set("aws:TokenIssueTime", s.Issued.UTC().Format(time.RFC3339))
	c.describeMFA(s)
	for _, t := range s.Tags {
		set("aws:PrincipalTag/"+t.Key, t.Value)
	}
	if s.SourceIdentity != "" {
		set("aws:SourceIdentity", s.SourceIdentity)
	}
	if s.Provider != "" {
		set("aws:FederatedProvider", s.Provider)
	}
	maps.Copy(c.context, s.Claims)
}

// principalType is the value of aws:PrincipalType.
func principalType(t policy.Type) string {
	switch t {
	case policy.User:
		return "User"
	case policy.Root:
		return "Account"
	case policy.AssumedRole:
		return "AssumedRole"
	case policy.FederatedUser:
		return "FederatedUser"
	default:
		return ""
	}
}

// request is the question about one action and resource, with the condition keys of the call and of the caller.
func (d *Directory) request(a *aws.Authorization, c *caller, action, resource string, more map[string][]string) *policy.Request {
	var own map[string][]string
	if a.ResourceKeys != nil {
		own = a.ResourceKeys(resource)
	}
	stored := c.seen.stored[resource]
	ofRequest := a.Conditions
	keys := policy.NewLazyContext(func() []map[string][]string {
		return []map[string][]string{stored, ofRequest, c.conditionKeys(), own, more}
	})
	r := &policy.Request{Principal: c.principal, Action: action, Resource: resource, Context: keys}
	for k, v := range c.seen.keys[resource] {
		r.Context.Set(k, v)
	}
	return r
}

// decide decides on one action and resource. h is the record behind the resource where its ARN does not lead to it.
func (d *Directory) decide(a *aws.Authorization, c *caller, action, resource string, h *head, more map[string][]string) error {
	r := d.request(a, c, action, resource, more)
	set := c.set
	if arn, err := aws.ParseARN(resource); err == nil {
		if arn.Account != "aws" { // AWS's managed policies are everybody's
			r.ResourceAccount = arn.Account
		}
		addResourceTags(r, arn.Service, c.seen.tags[resource])
		if arn.Service == "iam" {
			if err := d.resource(r, &set, arn, a.Operation.Service == "sts", c, h); err != nil {
				return err
			}
		}
	} else if resource != "*" {
		return &denial{principal: a.Call.Principal, request: r, decision: policy.Decision{Origin: policy.FromIdentity}}
	}
	on, owned := a.Policies[resource]
	if owned {
		if err := d.addResourcePolicy(r, &set, c, on); err != nil {
			return err
		}
	}
	account := r.ResourceAccount
	if account == "" {
		account = c.principal.Account
	}
	r.Context.Set("aws:ResourceAccount", account)
	if set.ByOrganization() {
		if err := d.addOrganizationKeys(r); err != nil {
			return err
		}
	}
	if a.Observe != nil {
		a.Observe(aws.Permission{Action: action, Resource: resource, Conditions: r.Context.All()})
	}
	bound := *r // a copy, because the policy of a VPC endpoint matches the caller by name
	if len(on.PrincipalIDs) > 0 {
		bound.Principal = c.boundPrincipal(on.PrincipalIDs)
	}
	if err := c.charge(r, &set); err != nil {
		return err
	}
	decision := policy.Evaluate(&bound, &set)
	if decision.Allowed {
		return d.pass(a, c, r)
	}
	return &denial{principal: a.Call.Principal, request: r, decision: decision, tells: owned || set.Resource == nil || decision.Explicit}
}

// resource adds what the records have on a resource of IAM. For calls of STS a role's trust policy counts.
func (d *Directory) resource(r *policy.Request, set *policy.Set, arn aws.ARN, trust bool, c *caller, h *head) error {
	if kind, name := splitResource(arn.Resource); trust && kind == kindRole {
		if err := d.trust(r, set, d.view.roles[key(arn.Account, kind, name)], c); err != nil {
			return err
		}
	}
	boundary := ""
	if h == nil {
		h, boundary = d.view.entry(arn)
	}
	if h != nil {
		describeResource(r, h, boundary)
	}
	return nil
}

// trust adds the trust policy of a role. One that is not there, or not under that ARN, lets nobody in.
func (d *Directory) trust(r *policy.Request, set *policy.Set, role *roleRecord, c *caller) error {
	closed := &policy.Policy{Kind: policy.Trust}
	set.Resource = &policy.Source{ID: r.Resource, Policy: closed}
	if role == nil || role.arn("role") != r.Resource || d.view.suspended(role.Account) {
		return nil
	}
	p, err := d.cache.Parse(role.Trust, policy.Trust)
	if err != nil {
		return unseen(err)
	}
	set.Resource.Policy = p
	r.Principal = c.boundPrincipal(role.TrustIDs)
	return nil
}
