package policy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// Type says what kind of principal makes a request.
type Type int

// The kinds of principals.
const (
	// User is an IAM user with its own keys, or with those of GetSessionToken.
	User Type = iota
	// Root is the root user of an account.
	Root
	// AssumedRole is a session of a role.
	AssumedRole
	// FederatedUser is a session of GetFederationToken.
	FederatedUser
	// Service is an AWS service, known by its name.
	Service
	// WebIdentity is whoever an identity provider has vouched for, known by the provider.
	WebIdentity
	// Anonymous is anybody.
	Anonymous
)

// Principal is who makes a request.
type Principal struct {
	Type Type
	// Account is the principal's account; "" for Service, WebIdentity and Anonymous.
	Account string
	// ARN is that of the user, of the root, or of the session:
	// arn:aws:sts::ACCOUNT:assumed-role/ROLE/SESSION or arn:aws:sts::ACCOUNT:federated-user/NAME.
	ARN string
	// Issuer is the ARN of the role or user that a session is of.
	Issuer string
	// Name is a Service's name, such as "ec2.amazonaws.com", or a WebIdentity's provider, its ARN.
	Name string
}

// principals is a Principal or NotPrincipal element.
type principals struct {
	not      bool
	anybody  bool
	accounts []string
	arns     []string
	services []string
	federate []string
}

// naming is how a policy names a principal, from not at all to itself.
type naming int

const (
	notNamed   naming = iota
	viaAccount        // by its account
	viaRole           // by the role that it is a session of
	viaAnybody        // by "*"
	itself            // by its own ARN or name
)

// names says how a statement names a principal.
func (p *principals) names(who *Principal) naming {
	how := p.listed(who)
	switch {
	case !p.not:
		return how
	case how == notNamed, how == viaAccount && p.namesSomeOf(who.Account):
		return viaAnybody
	}
	return notNamed
}

// namesSomeOf says whether users, roles or sessions of an account are named. A NotPrincipal has the account besides them, as AWS
// wants it, and means them alone.
func (p *principals) namesSomeOf(account string) bool {
	return slices.ContainsFunc(p.arns, func(text string) bool {
		arn, err := aws.ParseARN(text)
		return err == nil && arn.Account == account
	})
}

func (p *principals) listed(who *Principal) naming {
	switch who.Type {
	case Service:
		if slices.Contains(p.services, who.Name) || slices.Contains(p.services, "*") {
			return itself
		}
	case WebIdentity:
		if slices.Contains(p.federate, who.Name) {
			return itself
		}
	default:
		if who.ARN != "" && slices.Contains(p.arns, who.ARN) {
			return itself
		}
	}
	switch {
	case p.anybody:
		return viaAnybody
	case who.Type == AssumedRole && slices.Contains(p.arns, who.Issuer):
		return viaRole
	case who.Type == FederatedUser && slices.Contains(p.arns, who.Issuer):
		return viaRole // limited by the session's policies as a role's session is
	case who.Account != "" && slices.Contains(p.accounts, who.Account):
		if who.Type == Root {
			return itself
		}
		return viaAccount
	}
	return notNamed
}

var (
	accountForm = regexp.MustCompile(`^[0-9]{12}$`)
	serviceForm = regexp.MustCompile(`^[a-z0-9.-]+\.amazonaws\.com(\.cn)?$`)
)

func (p *parser) principal(at *node, have elements, s *Statement) error {
	n, name, err := p.oneOf(at, have, "Principal")
	if err != nil {
		return err
	}
	path := p.path + "." + name
	switch {
	case p.policy.Kind == Identity && n != nil:
		return p.fail(n, path, "a user, group or role policy cannot specify a principal")
	case p.policy.Kind == Identity:
		return nil
	case n == nil:
		return p.fail(at, p.path, "the element Principal is missing")
	case p.policy.Kind == Trust && name == "NotPrincipal":
		return p.fail(n, path, "a trust policy cannot have NotPrincipal")
	}
	s.principal = &principals{not: name == "NotPrincipal"}
	if n.kind == 's' {
		if n.text != "*" {
			return p.fail(n, path, "expected \"*\" or an object with AWS, Service or Federated")
		}
		s.principal.anybody = true
		return nil
	}
	if n.kind != '{' || len(n.members) == 0 {
		return p.fail(n, path, "expected \"*\" or an object with AWS, Service or Federated")
	}
	for _, m := range n.members {
		list, err := p.texts(m.value, path+"."+m.name)
		if err != nil {
			return err
		}
		for _, one := range list {
			if reason := s.principal.add(m.name, one.text); reason != "" {
				return p.fail(one, path+"."+m.name, "invalid principal %q: %s", clip(one.text), reason)
			}
		}
	}
	return nil
}

// add takes one principal in, or says what is wrong with it.
func (p *principals) add(kind, text string) (reason string) {
	switch kind {
	case "AWS":
		return p.addAWS(text)
	case "Service":
		if !serviceForm.MatchString(text) {
			return "expected a service, such as ec2.amazonaws.com"
		}
		p.services = append(p.services, text)
	case "Federated":
		if text == "" || strings.ContainsAny(text, "*? ") {
			return "expected the ARN of an identity provider, or a domain"
		}
		p.federate = append(p.federate, text)
	case "CanonicalUser":
		return "canonical user ids are valid only in Amazon S3"
	default:
		return "the principal type must be AWS, Service or Federated"
	}
	return ""
}

func (p *principals) addAWS(text string) (reason string) {
	const want = "expected \"*\", a 12-digit account id, or the ARN of an account's root, a user, a role or a session"
	switch {
	case text == "*":
		p.anybody = true
		return ""
	case accountForm.MatchString(text):
		p.accounts = append(p.accounts, text)
		return ""
	}
	arn, err := aws.ParseARN(text)
	if err != nil || arn.Service != "iam" && arn.Service != "sts" || arn.Region != "" || !accountForm.MatchString(arn.Account) || strings.ContainsAny(text, "*?") {
		return want
	}
	kind, name, _ := strings.Cut(arn.Resource, "/")
	switch {
	case arn.Service == "iam" && arn.Resource == "root":
		p.accounts = append(p.accounts, arn.Account)
	case name != "" && (arn.Service == "iam" && (kind == "user" || kind == "role") || arn.Service == "sts" && (kind == "assumed-role" || kind == "federated-user")):
		p.arns = append(p.arns, text)
	default:
		return want
	}
	return ""
}

// Named is one principal that a policy names.
type Named struct {
	// Type is "AWS", "Service" or "Federated".
	Type string
	// Value is the ARN, account, service or provider, or "*".
	Value string
}

// Principals returns the principals that a policy names, sorted.
func (p *Policy) Principals() []Named {
	var out []Named
	for _, s := range p.Statements {
		if s.principal == nil {
			continue
		}
		if s.principal.anybody {
			out = append(out, Named{"AWS", "*"})
		}
		for kind, list := range map[string][]string{
			"AWS": append(slices.Clone(s.principal.accounts), s.principal.arns...), "Service": s.principal.services, "Federated": s.principal.federate,
		} {
			for _, value := range list {
				out = append(out, Named{kind, value})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Named) int { return strings.Compare(a.Type+a.Value, b.Type+b.Value) })
	return out
}
