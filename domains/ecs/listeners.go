package ecs

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	elb "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// routeRetry is the pause after the load balancer has rejected a change of weights.
const routeRetry = 15 * time.Second

// listenerRule is a rule of an Application Load Balancer, as the role of an advancedConfiguration sees it.
type listenerRule struct {
	elb.Rule
	client aws.Client
	// forward is the rule's forward action, in Actions.
	forward *elb.Action
}

func (s *Service) readRule(ctx context.Context, svc *service, role, arn string) (*listenerRule, error) {
	rule := &listenerRule{client: s.deps.Host.Client(aws.Identity{
		Service:     schedulerPrincipal,
		SourceARN:   svc.arn(),
		Role:        role,
		SessionName: "ecs-service-scheduler",
	})}
	request := &elb.DescribeRulesInput{RuleArns: []string{arn}}
	out, err := aws.Invoke[elb.DescribeRulesOutput](ctx, rule.client, elb.Service, elb.OpDescribeRules, request)
	denied := refusal(err)
	switch {
	case errors.Is(err, stsapi.ErrNotTrusted), denied != nil && strings.HasPrefix(denied.Code, "AccessDenied"):
		// Terraform retries on this wording, while a new role gets its policy.
		return nil, invalid("Unable to assume the role %.255s and read the listener rule. Please verify that the ECS "+
			"service role being passed has the proper permissions.", role)
	case denied != nil:
		return nil, invalid("Unable to read the listener rule %.255s: %s", arn, denied.Message)
	case err != nil:
		return nil, err
	}
	rule.Rule = out.Rules[0]
	at := slices.IndexFunc(rule.Actions, func(a elb.Action) bool { return a.ForwardConfig != nil })
	if at < 0 {
		return nil, invalid("The listener rule %s does not have a forward action.", arn)
	}
	rule.forward = &rule.Actions[at]
	return rule, nil
}

// setShare sends a share of allTraffic to the route's green target group, and the rest to its blue one.
func (l *listenerRule) setShare(ctx context.Context, r route, share int32, final bool) error {
	blue, green := allTraffic-share, share
	if share%10 == 0 { // percentages where possible; also, a weight cannot exceed 999
		blue, green = blue/10, green/10
	}
	groups := []elb.TargetGroupTuple{
		{TargetGroupArn: &r.Blue, Weight: &blue},
		{TargetGroupArn: &r.Green, Weight: &green},
	}
	config := l.forward.ForwardConfig
	if final && value(value(config.TargetGroupStickinessConfig).Enabled) {
		// Sticky clients stay with a group whatever its weight, until it leaves the rule.
		groups = slices.DeleteFunc(groups, func(g elb.TargetGroupTuple) bool { return *g.Weight == 0 })
	}
	if reflect.DeepEqual(groups, config.TargetGroups) {
		return nil
	}
	config.TargetGroups = groups
	l.forward.TargetGroupArn = nil
	for _, action := range l.Actions {
		if oidc := action.AuthenticateOidcConfig; oidc != nil {
			oidc.UseExistingClientSecret = new(true)
		}
	}
	if !value(l.IsDefault) {
		_, err := l.client.Call(ctx, elb.Service, elb.OpModifyRule,
			&elb.ModifyRuleInput{RuleArn: l.RuleArn, Actions: l.Actions})
		return err
	}
	listener := strings.Replace(path.Dir(*l.RuleArn), ":listener-rule/", ":listener/", 1)
	_, err := l.client.Call(ctx, elb.Service, elb.OpModifyListener,
		&elb.ModifyListenerInput{ListenerArn: &listener, DefaultActions: l.Actions})
	return err
}

// checkAdvanced checks the form of a load balancer's advancedConfiguration.
func checkAdvanced(account string, b api.LoadBalancer) error {
	a := b.AdvancedConfiguration
	production, test := value(a.ProductionListenerRule), value(a.TestListenerRule)
	isRule := func(arn string) bool { return strings.Contains(arn, ":listener-rule/app/") }
	switch {
	case value(a.AlternateTargetGroupArn) == "" || production == "" || value(a.RoleArn) == "":
		return invalid("advancedConfiguration requires alternateTargetGroupArn, productionListenerRule and roleArn.")
	case *a.AlternateTargetGroupArn == value(b.TargetGroupArn):
		return invalid("alternateTargetGroupArn must differ from targetGroupArn.")
	case strings.Contains(production, ":listener/net/"):
		return unsupported(map[string]bool{"advancedConfiguration with a Network Load Balancer": true})
	case !isRule(production) || test != "" && !isRule(test):
		return invalid("productionListenerRule and testListenerRule must be ARNs of listener rules of an Application " +
			"Load Balancer. To use a listener's default action, specify the ARN of its default rule.")
	case test == production:
		return invalid("testListenerRule must differ from productionListenerRule.")
	case !strings.HasPrefix(*a.RoleArn, aws.IAMARN(account, "role/")):
		return invalid("The roleArn of advancedConfiguration must be the ARN of a role of this account.")
	}
	return nil
}

// servedGroups checks the listener rules of a resolved template. It returns the target group to which each of its load
// balancers sends most production traffic.
func (s *Service) servedGroups(ctx context.Context, svc *service, t *template) ([]string, error) {
	var served, seen []string
	for _, b := range t.Balancers {
		a := b.AdvancedConfiguration
		if a == nil {
			served = append(served, *b.TargetGroupArn)
			continue
		}
		for _, arn := range []string{*a.ProductionListenerRule, value(a.TestListenerRule)} {
			if arn == "" {
				continue
			}
			if slices.Contains(seen, arn) {
				return nil, invalid("The listener rule %.255s is specified more than once.", arn)
			}
			seen = append(seen, arn)
			group, err := s.servedGroup(ctx, svc, b, arn)
			if err != nil {
				return nil, err
			}
			if arn == *a.ProductionListenerRule {
				served = append(served, group)
			}
		}
	}
	return served, nil
}

func (s *Service) servedGroup(ctx context.Context, svc *service, b api.LoadBalancer, arn string) (string, error) {
	rule, err := s.readRule(ctx, svc, *b.AdvancedConfiguration.RoleArn, arn)
	if err != nil {
		return "", err
	}
	groups := rule.forward.ForwardConfig.TargetGroups
	for _, g := range groups {
		group := *g.TargetGroupArn
		if group != *b.TargetGroupArn && group != *b.AdvancedConfiguration.AlternateTargetGroupArn {
			return "", invalid("The listener rule %s forwards to %s, which is neither the targetGroupArn nor the "+
				"alternateTargetGroupArn.", arn, group)
		}
	}
	byWeight := func(a, b elb.TargetGroupTuple) int { return int(value(a.Weight) - value(b.Weight)) }
	return *slices.MaxFunc(groups, byWeight).TargetGroupArn, nil
}

// routeEffects write the weights that a service's shift is waiting for.
func (s *scheduler) routeEffects(w *world, svc *service) []effect {
	if svc.Shift.Pending == "" || !w.reached(svc.Shift.RetryAt) {
		return nil
	}
	return []effect{func(ctx context.Context) error {
		err := s.service.writeWeights(ctx, svc)
		if err != nil && refusal(err) == nil {
			return fmt.Errorf("shift the traffic of %s: %w", svc.arn(), err)
		}
		return s.recordWeights(ctx, svc, refusal(err))
	}}
}

// writeWeights tries every rule, so that a broken one cannot keep the others from rolling back.
func (s *Service) writeWeights(ctx context.Context, svc *service) error {
	var errs []error
	for _, r := range svc.Shift.Routes {
		share := svc.Shift.Production
		if r.Test {
			share = svc.Shift.Test
		}
		rule, err := s.readRule(ctx, svc, r.Role, r.Rule)
		if err == nil {
			err = rule.setShare(ctx, r, share, svc.Shift.Final)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// recordWeights stores the outcome of writeWeights, unless other weights have been requested since.
func (s *scheduler) recordWeights(ctx context.Context, written *service, rejected *aws.Error) error {
	_, err := records.Change(ctx, s.service.records, func(tx *records.Tx) (struct{}, error) {
		tx.Guard(s.fence)
		svc := records.Edit[service](tx, written.Account, written.ID)
		if svc == nil || svc.Shift.Pending != written.Shift.Pending {
			return struct{}{}, nil
		}
		now := time.Now().UTC()
		if rejected != nil {
			svc.Shift.RetryAt = now.Add(routeRetry)
			svc.noteOnce(now, "was unable to shift traffic, and keeps trying. Reason: %s", rejected.Message)
		} else {
			svc.Shift.Pending = ""
			svc.Shift.Applied = now
		}
		tx.Put(svc)
		return struct{}{}, nil
	}, written.Account)
	return err
}
