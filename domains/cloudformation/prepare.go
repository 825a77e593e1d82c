package cloudformation

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/check"
	"github.com/mulgadc/spinifex/domains/cloudformation/engine"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/domains/cloudformation/template"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxTopicARN is longer than any topic's ARN. The stack's record has a copy for each range of unsent events.
const maxTopicARN = 512

// standardTopicName excludes subscriptions, and FIFO topics, which reject a message without a group.
var standardTopicName = regexp.MustCompile(`^[\w-]{1,256}$`)

// deployRequest is what CreateStack, UpdateStack and CreateChangeSet have in common. Nil tags, topics and rollback
// keep the stack's own.
type deployRequest struct {
	body, url    *string
	usePrevious  bool
	parameters   []api.Parameter
	tags         []api.Tag
	capabilities []string
	topics       []string
	types        []string
	rollback     *api.RollbackConfiguration
	role         string
	// reviewed means that the user sees the result of transforms in a change set.
	reviewed bool
	// preview marks a nested stack that is planned with its parent. unknown names the parameters without a value yet.
	preview bool
	unknown []string
	// skipNested leaves nested stacks out of the plan, and checkUpdates adds the refusals of updates to it.
	skipNested, checkUpdates bool
	// imports are the resources of an import operation, by logical ID.
	imports        map[string]api.ResourceToImport
	importExisting bool
	// importExcludes, if set, exempts resources from importExisting.
	importExcludes func(logicalID string) bool
	// keepNested keeps the plans of nested stacks in preparation.nested.
	keepNested bool
}

// preparation turns a request into a deployment.
type preparation struct {
	service *Service
	snap    *records.Snapshot
	stack   *store.Stack
	request deployRequest
	// client acts as identity.
	identity aws.Identity
	client   provider.API
	tree     *nestedTree

	template   *template.Template
	bodies     store.Bodies
	parameters []store.Parameter
	deployment store.Deployment
	plan       engine.Plan
	problems   []string
	// previous has the stack's parameters.
	previous []store.Parameter
	// malformed means that a rejection is a template error, which fails even the request for a change set.
	malformed bool
	// macroFailed means that it is the error of a macro's function, and macroMissing that a macro does not exist.
	macroFailed, macroMissing bool
	// changed means that the deployment differs from the stack.
	changed bool
	// nested has the nested stacks by logical ID. unplanned says why the changes of one are not known yet.
	nested    map[string]*preparation
	unplanned string
}

// prepare reads, transforms, checks and plans a template. With a rejection it also returns what it has prepared.
func (s *Service) prepare(
	ctx context.Context, call *aws.Call, snap *records.Snapshot, stack *store.Stack, request deployRequest,
) (*preparation, error) {
	if snap.Size() > store.MaxAccountSize {
		return nil, aws.Errorf(api.CodeLimitExceededException,
			"The account's stacks and change sets exceed %d MiB. Delete some.", store.MaxAccountSize>>20)
	}
	identity, err := s.identity(ctx, call, stack, request.role)
	if err != nil {
		return nil, err
	}
	if nested := nestingOf(ctx); nested != nil {
		request.importExisting = nested.parent.Current.ImportExisting
	}
	p := &preparation{
		service: s, snap: snap, stack: stack, request: request,
		identity: identity, client: s.calls.client(identity), tree: &nestedTree{},
	}
	switch {
	case !request.usePrevious:
		p.bodies.Original, err = s.readTemplate(ctx, s.calls.client(callerIdentity(call)), request.body, request.url)
	case request.body != nil || request.url != nil || stack.Current.ID == "":
		err = invalid("UsePreviousTemplate needs an existing stack, and excludes TemplateBody and TemplateURL.")
	default:
		err = s.store.Get(snap, stack, store.Template, stack.Current.ID, &p.bodies)
	}
	if err != nil {
		return nil, err
	}
	return p, p.run(ctx)
}

// run prepares the template in p.bodies.Original.
func (p *preparation) run(ctx context.Context) (err error) {
	p.template, err = template.Parse(p.bodies.Original)
	if err != nil {
		return err
	}
	if err := p.service.store.Get(p.snap, p.stack, store.Parameters, p.stack.Current.ID, &p.previous); err != nil {
		return err
	}
	p.parameters, err = p.resolveParameters(ctx, p.previous)
	if err != nil {
		return err
	}
	if err := p.applySettings(); err != nil {
		return err
	}
	if len(p.template.Transforms) > 0 && !p.request.reviewed {
		if err := requireCapability(p.request.capabilities, api.CapabilityCapabilityAutoExpand); err != nil {
			return err
		}
	}
	err = p.transform(ctx)
	if permanent(err) && (len(p.request.unknown) > 0 || p.request.preview && p.macroMissing) {
		p.changed = true // the parent may still provide the parameter or the macro
		p.unplanned = unknownInputs
		return nil
	}
	if err != nil {
		return p.asRejection(err)
	}
	if err := p.template.CheckValues(); err != nil && !p.request.usePrevious && !p.service.lenient() {
		return err
	}
	capability, _ := iamCapability(p.template)
	if err := requireCapability(p.request.capabilities, capability); err != nil {
		return err
	}
	if err := checkResourceTypes(p.template, p.request.types); err != nil {
		return err
	}
	if err := p.checkAndPlan(ctx); err != nil {
		return p.asRejection(err)
	}
	p.deployment.Existing = p.plan.Existing
	current := p.stack.Current
	p.changed = len(p.plan.Changes) > 0 || p.plan.ChangesOutputs || !current.Applied ||
		cmp.Or(p.request.role, p.stack.Role) != p.stack.Role ||
		!reflect.DeepEqual(current.Rollback, p.deployment.Rollback) ||
		!slices.Equal(p.previous, p.parameters) ||
		!slices.Equal(current.Tags, p.deployment.Tags) ||
		!slices.Equal(current.Topics, p.deployment.Topics)
	return nil
}

func (p *preparation) asRejection(err error) error {
	if !permanent(err) {
		return err
	}
	return reject(engine.Redact(messageOf(err), engine.NoEchoValues(p.parameters)))
}

func (p *preparation) applySettings() (err error) {
	current := p.stack.Current
	p.deployment = store.Deployment{
		ID:           resource.NewUUID(),
		Description:  p.template.Description,
		Capabilities: distinct(p.request.capabilities),
		Types:        p.request.types,
		Tags:         current.Tags,
		Topics:       current.Topics,
		Rollback:     cmp.Or(p.request.rollback, current.Rollback),

		ImportOnly:     len(p.request.imports) > 0,
		ImportExisting: p.request.importExisting,
	}
	rollback := resource.Value(p.deployment.Rollback)
	if len(rollback.RollbackTriggers) == 0 && resource.Value(rollback.MonitoringTimeInMinutes) == 0 {
		p.deployment.Rollback = nil
	}
	for _, trigger := range resource.Value(p.request.rollback).RollbackTriggers {
		if arn, err := aws.ParseARN(*trigger.Arn); err != nil || !strings.HasPrefix(arn.Resource, "alarm:") {
			return invalid("The rollback trigger %s is not the ARN of a CloudWatch alarm.", resource.Clip(*trigger.Arn))
		}
	}
	for _, topic := range p.request.topics {
		if err := p.service.checkTopic(topic); err != nil {
			return err
		}
	}
	if p.request.topics != nil {
		p.deployment.Topics = p.request.topics
	}
	if p.request.tags != nil {
		p.deployment.Tags, err = p.service.stacks().Tags.Add(nil, resource.TagsFrom(p.request.tags))
	}
	return err
}

// checkTopic rejects a notification ARN that can never receive a stack's events. The topic need not exist yet.
func (s *Service) checkTopic(topic string) error {
	arn, err := aws.ParseARN(topic)
	switch {
	case err != nil || arn.Service != sns.Service || len(topic) > maxTopicARN:
		return invalid("Notification ARN %s is not the ARN of an SNS topic.", resource.Clip(topic))
	case s.lenient():
		return nil
	case arn.Region != s.host.Region || !aws.IsAccount(arn.Account) || !standardTopicName.MatchString(arn.Resource):
		return invalid("Notification ARN %s is not valid. Use a standard SNS topic in the stack's region: "+
			"arn:aws:sns:%s:<account>:<name>.", resource.Clip(topic), s.host.Region)
	}
	return nil
}

// checkAndPlan reports all problems of the template and of its nested templates at once.
func (p *preparation) checkAndPlan(ctx context.Context) error {
	s := p.service
	env := s.engine.Environment(p.stack, p.deployment.Topics, p.parameters)
	env.Lookup = lookupForRules(ctx, p.client)
	env.Import = func(name string) (any, error) {
		value, err := store.FindExport(p.snap, name)
		deployedLater := p.request.preview || p.request.reviewed
		if err != nil && (deployedLater || slices.Contains(resourceTypes(p.template), store.StackType)) {
			return template.Unknown{}, nil // another stack may export it first
		}
		return value, err
	}
	scope, err := p.template.Bind(env)
	if err == nil {
		err = scope.CheckRules()
	}
	if err != nil {
		p.noteMalformed(err)
		return err
	}
	if err := s.checkNewTypes(p.template, scope); err != nil {
		return err
	}
	findings := check.Template(p.template, scope, s.engine.Handlers())
	slices.SortStableFunc(findings, func(a, b check.Finding) int { return a.Line - b.Line })
	for _, finding := range findings {
		if !p.undecided(finding.LogicalID) {
			p.problems = append(p.problems, finding.String())
		}
	}

	in := engine.PlanInput{
		Template: p.template, Environment: env, Tags: p.deployment.Tags, API: p.client, Stack: p.stack,
		Snapshot: p.snap,
		Import:   p.request.imports, ImportExisting: p.deployment.ImportExisting, CheckUpdates: p.request.checkUpdates,
		ImportExcludes: p.request.importExcludes, ChangedParameters: changedParameters(p.previous, p.parameters),
	}
	in.ChangedNested = func(r store.Resource, properties provider.Properties) (bool, error) {
		return p.previewNested(ctx, r, properties)
	}
	in.Resources, err = s.store.Resources(p.snap, p.stack)
	if err != nil {
		return err
	}
	if err := s.store.Get(p.snap, p.stack, store.Outputs, p.stack.Current.ID, &in.Outputs); err != nil {
		return err
	}
	p.plan, err = s.engine.Plan(ctx, in)
	p.noteMalformed(err)
	p.problems = append(p.problems, p.plan.Refused...)
	if len(p.problems) > 0 {
		return reject("The template cannot be deployed:\n" + strings.Join(p.problems, "\n"))
	}
	if permanent(err) && len(p.request.unknown) > 0 {
		p.unplanned = unknownInputs
		return nil // the fault may be in a branch that the final parameters do not select
	}
	return err
}

// noteMalformed sets p.malformed. AWS finds the errors of a template with transforms only after the request.
func (p *preparation) noteMalformed(err error) {
	_, inTemplate := errors.AsType[*template.Error](err)
	p.malformed = inTemplate && p.bodies.Processed == nil
}

// undecided reports whether a resource's condition may depend on a parameter that is not known yet.
func (p *preparation) undecided(logicalID string) bool {
	declared := p.template.Resources[logicalID]
	return len(p.request.unknown) > 0 && declared != nil && declared.Condition != ""
}

// save writes the deployment's documents.
func (p *preparation) save(tx *records.Tx) error {
	if err := p.service.store.Put(tx, p.stack, store.Template, p.deployment.ID, p.bodies); err != nil {
		return err
	}
	return p.service.store.Put(tx, p.stack, store.Parameters, p.deployment.ID, p.parameters)
}
