package rules

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/cloudformation/check"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/resources"
	"github.com/mulgadc/spinifex/domains/cloudformation/schema"
	"github.com/mulgadc/spinifex/domains/cloudformation/template"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/config"
)

// Cloud describes what this release offers with one configuration.
type Cloud struct {
	cfg        *config.Config
	operations []aws.Operation
	// services are the signing names of the served APIs.
	services []string
	// public has the values of SSM's public parameters.
	public   map[string]string
	handlers provider.Handlers
	// models load the API models, by signing name.
	models map[string]func() (*wire.Service, error)
	// tasks validates the integrations of workflows.
	tasks func() *tasks.Runner
}

// New returns the Cloud of a configuration.
func New(cfg *config.Config) *Cloud {
	c := &Cloud{cfg: cfg, operations: all.Operations(), public: ssm.PublicParameters(cfg.AWS.Region)}
	c.handlers = resources.Handlers()
	c.tasks = sync.OnceValue(func() *tasks.Runner {
		return tasks.New(tasks.Deps{Region: cfg.AWS.Region, Operations: c.operations})
	})
	c.models = map[string]func() (*wire.Service, error){}
	for _, entry := range slices.Backward(models.Catalogue()) { // the first model of a name is the main one
		load := func() (*wire.Service, error) { return wire.Load(entry.Model, wire.Limits{}) }
		c.models[entry.Service()] = sync.OnceValues(load)
	}
	for _, operation := range c.operations {
		if !slices.Contains(c.services, operation.SigningName()) {
			c.services = append(c.services, operation.SigningName())
		}
	}
	maps.Copy(c.public, eks.PublicParameters(eks.ConfiguredVersions(cfg)))
	return c
}

// Result has the findings about one template.
type Result struct{ Problems, Warnings []check.Finding }

// Input is a template after its transforms.
type Input struct {
	Template *template.Template
	Scope    *template.Scope
	// SSMNames has the known names for the template's parameters that are read from SSM.
	SSMNames map[string]string
	// Definitions has the definition files of REST APIs and state machines, by logical ID.
	Definitions map[string][]byte
	// Rejected are the logical IDs that already have a problem. The others satisfy their schemas.
	Rejected map[string]bool
}

type stack struct {
	*Cloud
	template    *template.Template
	resources   map[string]*resource
	definitions map[string][]byte
	result      Result
}

// Check applies all rules.
func (c *Cloud) Check(in Input) Result {
	s := &stack{Cloud: c, template: in.Template, resources: map[string]*resource{}, definitions: in.Definitions}
	sketch := in.Scope.Sketch(s.resolveParameters(in.SSMNames))
	for _, id := range sketch.Active() {
		evaluated, err := sketch.Resource(id)
		if err != nil {
			continue
		}
		if definition := schema.Lookup(evaluated.Type); definition != nil {
			evaluated.Properties = definition.Coerce(evaluated.Properties)
		}
		r := &resource{Evaluated: evaluated, stack: s, id: id, certain: sketch.Certain(id), rejected: in.Rejected[id]}
		r.resolvePublicReferences()
		s.resources[id] = r
	}
	rules := byType()
	for _, id := range sortedKeys(s.resources) {
		r := s.resources[id]
		problems := len(s.result.Problems)
		if rule := rules[strings.TrimPrefix(r.Type, "AWS::")]; rule != nil {
			rule(r)
		}
		checkRejectedValues(r)
		if !r.rejected && len(s.result.Problems) == problems {
			checkRequest(r)
		}
		if !r.rejected {
			checkLocations(r)
		}
	}
	s.checkOutputs(sketch)
	return s.result
}

func byType() map[string]func(*resource) {
	return map[string]func(*resource){
		"ApiGateway::Authorizer":               checkRESTAuthorizer,
		"ApiGateway::Deployment":               checkRESTStage,
		"ApiGateway::DomainName":               checkRESTSecurity,
		"ApiGateway::Method":                   checkRESTMethod,
		"ApiGateway::Resource":                 checkRESTResource,
		"ApiGateway::RestApi":                  checkRESTAPI,
		"ApiGateway::Stage":                    checkRESTStage,
		"ApiGatewayV2::Api":                    checkAPI,
		"ApiGatewayV2::Integration":            checkIntegration,
		"AutoScaling::AutoScalingGroup":        checkScalingGroup,
		"CloudTrail::Trail":                    checkTrail,
		"CloudWatch::Alarm":                    checkAlarm,
		"CloudWatch::Dashboard":                checkDashboard,
		"DynamoDB::GlobalTable":                checkGlobalTable,
		"EC2::Instance":                        checkInstance,
		"EC2::LaunchTemplate":                  checkLaunchTemplate,
		"EC2::Subnet":                          checkSubnetBlock,
		"EC2::SubnetCidrBlock":                 checkSubnetBlock,
		"EC2::VPCEndpoint":                     checkEndpoint,
		"EC2::VPCPeeringConnection":            checkPeering,
		"ECS::CapacityProvider":                checkCapacityProvider,
		"ECS::Service":                         checkService,
		"ECS::TaskDefinition":                  checkTaskDefinition,
		"ECS::TaskSet":                         checkService,
		"EKS::Addon":                           checkAddon,
		"EKS::Cluster":                         checkKubernetes,
		"ElasticLoadBalancingV2::Listener":     checkListener,
		"ElasticLoadBalancingV2::LoadBalancer": checkBalancer,
		"ElasticLoadBalancingV2::TargetGroup":  checkTargetGroup,
		"Events::Connection":                   checkConnection,
		"Events::Rule":                         checkEventRule,
		"IAM::Group":                           checkManagedPolicies,
		"IAM::ManagedPolicy":                   checkAttachedPolicy,
		"IAM::Policy":                          checkAttachedPolicy,
		"IAM::Role":                            checkRole,
		"IAM::RolePolicy":                      checkAttachedPolicy,
		"IAM::User":                            checkManagedPolicies,
		"Lambda::EventSourceMapping":           checkEventSource,
		"Lambda::Function":                     checkFunction,
		"Lambda::Permission":                   checkPermission,
		"Logs::MetricFilter":                   checkLogFilter,
		"Logs::QueryDefinition":                checkQueryDefinition,
		"Logs::SubscriptionFilter":             checkLogFilter,
		"Pipes::Pipe":                          checkPipe,
		"RDS::DBCluster":                       checkDatabase,
		"RDS::DBClusterParameterGroup":         checkParameterGroup,
		"RDS::DBInstance":                      checkDatabase,
		"RDS::DBParameterGroup":                checkParameterGroup,
		"SNS::Subscription":                    checkSubscriptions,
		"SNS::Topic":                           checkSubscriptions,
		"Scheduler::Schedule":                  checkSchedule,
		"StepFunctions::StateMachine":          checkStateMachine,
	}
}

func sortedKeys[V any](object map[string]V) []string { return slices.Sorted(maps.Keys(object)) }
