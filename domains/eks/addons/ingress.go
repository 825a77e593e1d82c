package addons

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	ingressPrefix     = "alb.ingress.kubernetes.io/"
	ingressController = "ingress.k8s.aws/alb"
	// maxRules bounds the rules of a balancer, and the Ingresses of a group.
	maxRules = 100
)

type ingress struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
		IngressClassName string
		DefaultBackend   *backend
		TLS              []struct{}
		Rules            []struct {
			Host string
			HTTP struct{ Paths []ingressPath }
		}
	}
	Status kube.BalancerStatus
}

type ingressPath struct {
	Path, PathType string
	Backend        backend
}

type backend struct {
	Service struct {
		Name string
		Port struct {
			Name   string
			Number int32
		}
	}
}

type ingressClass struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
		Controller string
		Parameters *struct{}
	}
}

// classOf returns nil for an Ingress of another controller.
func (w *world) classOf(i ingress) *ingressClass {
	name := cmp.Or(i.Annotations["kubernetes.io/ingress.class"], i.Spec.IngressClassName)
	for _, c := range w.classes {
		if c.Name != name {
			continue
		}
		if c.Spec.Controller != ingressController && c.Spec.Controller != "eks.amazonaws.com/alb" {
			return nil
		}
		return &c
	}
	if name == "alb" { // balancers outlive the add-on, which takes its class with it
		return &ingressClass{}
	}
	return nil
}

// sharedAnnotations are those of the balancer, on which the Ingresses of a group must agree.
func sharedAnnotations() []string {
	return strings.Fields(`group.name load-balancer-name scheme subnets security-groups manage-backend-security-group-rules
		ip-address-type inbound-cidrs load-balancer-attributes tags ssl-policy ssl-redirect`)
}

// planIngresses describes the application load balancer of one Ingress or of a group.
func (w *world) planIngresses(key string, members []ingress) (*plan, error) {
	if len(members) > maxRules {
		return nil, fmt.Errorf("a group can have at most %d Ingresses", maxRules)
	}
	shared := newAnnotations(ingressPrefix, map[string]string{})
	var routers []*router
	for _, m := range members {
		r := &router{world: w, ingress: m, a: newAnnotations(ingressPrefix, m.Annotations)}
		for _, name := range sharedAnnotations() {
			value, other := r.a.text(name), shared.text(name)
			if value != "" && other != "" && value != other {
				r.a.fail(name, "differs between the Ingresses in the group")
			}
			shared.all[ingressPrefix+name] = cmp.Or(other, value)
		}
		r.order = r.a.number("group.order", 0)
		routers = append(routers, r)
	}
	slices.SortStableFunc(routers, func(a, b *router) int { return cmp.Compare(a.order, b.order) })
	of, group := members[0].Meta, shared.text("group.name")
	if group != "" {
		of = kube.Meta{Namespace: "group", Name: group}
	}
	p := w.newPlan(key, shared, internal,
		merged(shared.pairs("tags"), map[string]string{"ingress.k8s.aws/stack": cmp.Or(group, of.Key())}))
	p.Balancer.Name = new(cmp.Or(shared.text("load-balancer-name"), label(of)+"-"+digest(key)[:10]))
	p.Attributes = shared.pairs("load-balancer-attributes")
	for _, r := range routers {
		r.plan = p
		if err := r.join(); err != nil {
			return nil, fmt.Errorf("%s: %w", r.ingress.Key(), err)
		}
	}
	return p, p.finishListeners(shared)
}

// join adds an Ingress to the listeners that it asks for.
func (r *router) join() error {
	arns := r.a.list("certificate-arn")
	var ports []map[string]int32
	switch given := r.a.decode("listen-ports", &ports); {
	case r.world.classOf(r.ingress).Spec.Parameters != nil:
		return errors.New("the parameters of its IngressClass are not supported; use annotations")
	case arns == nil && len(r.ingress.Spec.TLS) > 0:
		r.a.fail("certificate-arn", "is required for TLS: certificates are not discovered or read from Secrets")
	case !given && arns != nil:
		ports = []map[string]int32{{"HTTPS": 443}}
	case !given:
		ports = []map[string]int32{{"HTTP": 80}}
	case len(ports) == 0 || len(ports) > maxOpenings:
		r.a.fail("listen-ports", "must have between 1 and %d entries", maxOpenings)
	}
	rules, fallback, err := r.routes()
	if err = cmp.Or(err, r.a.finish("actions.", "conditions.")); err != nil {
		return err
	}
	for _, entry := range ports {
		for _, protocol := range slices.Sorted(maps.Keys(entry)) {
			l := r.plan.listener(protocol, entry[protocol])
			switch {
			case *l.Settings.Protocol != protocol || protocol != "HTTP" && protocol != "HTTPS":
				return fmt.Errorf("port %d must be either HTTP or HTTPS", entry[protocol])
			case fallback != nil && l.Settings.DefaultActions != nil:
				return fmt.Errorf("port %d already has a default backend", entry[protocol])
			case len(l.Rules)+len(rules) > maxRules || len(r.plan.Listeners) > maxOpenings:
				return fmt.Errorf("a load balancer can have at most %d rules", maxRules)
			case protocol == "HTTPS":
				l.Settings.Certificates = append(l.Settings.Certificates, certificates(arns)...)
			}
			l.Rules, l.Settings.DefaultActions = append(l.Rules, rules...), append(l.Settings.DefaultActions, fallback...)
		}
	}
	return nil
}

// listener returns that of a port, which it adds if need be.
func (p *plan) listener(protocol string, port int32) *elbv2api.StackListener {
	for i, l := range p.Listeners {
		if *l.Settings.Port == port {
			return &p.Listeners[i]
		}
	}
	p.Listeners = append(p.Listeners, elbv2api.StackListener{Settings: api.CreateListenerInput{Protocol: &protocol, Port: &port}})
	return &p.Listeners[len(p.Listeners)-1]
}

func (p *plan) finishListeners(shared *annotations) error {
	redirect, redirectable := shared.number("ssl-redirect", 0), false
	for i := range p.Listeners {
		l := &p.Listeners[i]
		if l.Settings.DefaultActions == nil {
			l.Settings.DefaultActions = fixedResponse("404", "")
		}
		if *l.Settings.Protocol == "HTTPS" {
			l.Settings.SslPolicy = resource.Optional(shared.text("ssl-policy"))
			redirectable = redirectable || *l.Settings.Port == redirect
		} else if redirect != 0 {
			l.Rules, l.Settings.DefaultActions = nil, []api.Action{{Type: new(api.ActionTypeEnumRedirect),
				RedirectConfig: &api.RedirectActionConfig{Protocol: new("HTTPS"), Port: new(fmt.Sprint(redirect)), StatusCode: new("HTTP_301")}}}
		}
		if err := p.open("tcp", *l.Settings.Port, shared.list("inbound-cidrs")); err != nil {
			return err
		}
	}
	if redirect != 0 && !redirectable {
		shared.fail("ssl-redirect", "must be the port of an HTTPS listener")
	}
	return shared.fault
}
