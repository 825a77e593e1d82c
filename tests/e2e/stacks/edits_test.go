package stacks

import (
	"encoding/json"
	"flag"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/resources"
	"github.com/mulgadc/spinifex/domains/cloudformation/template"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var edits = flag.Bool("edits", false, "rename and duplicate every resource of the test templates")

// document is a decoded template.
type document map[string]any

func decode(t testing.TB, body string) document { return must(template.Decode([]byte(body)))(t) }

func (d document) String() string {
	body, _ := json.Marshal(d) // a decoded template always has a JSON form
	return string(body)
}

func (d document) resources() map[string]any { return d["Resources"].(map[string]any) }

// with returns a copy that has another resource.
func (d document) with(id string, resource any) document {
	edited := maps.Clone(d)
	edited["Resources"] = maps.Clone(d.resources())
	edited.resources()[id] = resource
	return edited
}

// failingAfter returns a copy whose deployment fails once the given resources are deployed.
func (d document) failingAfter(ids ...string) document {
	missing := map[string]any{"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:none", "maxReceiveCount": 1}
	return d.with("Failing", map[string]any{
		"Type": "AWS::SQS::Queue", "DependsOn": ids, "Properties": map[string]any{"RedrivePolicy": missing},
	})
}

// renamed returns a copy in which a resource has another logical ID.
func (d document) renamed(from, to string) document {
	edited := document(renameReferences(map[string]any(d), "", from, to).(map[string]any))
	edited.resources()[to] = edited.resources()[from]
	delete(edited.resources(), from)
	return edited
}

func renameReferences(value any, key, from, to string) any {
	switch value := value.(type) {
	case map[string]any:
		object := map[string]any{}
		for name, member := range value {
			object[name] = renameReferences(member, name, from, to)
		}
		return object
	case []any:
		list := []any{}
		for _, item := range value {
			list = append(list, renameReferences(item, key, from, to))
			if key != "DependsOn" {
				key = ""
			}
		}
		return list
	case string:
		switch key {
		case "Ref", "Fn::GetAtt", "DependsOn":
			return regexp.MustCompile(`^`+from+`\b`).ReplaceAllLiteralString(value, to)
		case "Fn::Sub":
			return regexp.MustCompile(`\$\{`+from+`\b`).ReplaceAllLiteralString(value, "${"+to)
		}
	}
	return value
}

// tryUpdate returns whether an update completed, and its failures. Either way, all that the stack declares must exist.
func tryUpdate(t *testing.T, stack *stacklab.Stack, d document, o ...stacklab.Option) (done bool, failures string) {
	t.Helper()
	seen := len(stack.Failures())
	if err := stack.StartUpdate(d.String(), o...); err != nil {
		return false, err.Error()
	}
	status := stack.Wait()
	failures = stack.Failures()[seen:]
	require.Contains(t, []string{"UPDATE_COMPLETE", "UPDATE_ROLLBACK_COMPLETE"}, status, failures)
	assert.NotContains(t, failures, "DELETE_FAILED")
	require.Empty(t, stack.Drifts(), "after %s\n%s", status, failures)
	return status == "UPDATE_COMPLETE", failures
}

// editedTemplates need no machines. Their functions prepare a cloud, and return the parameters.
func editedTemplates() map[string]func(*stacklab.Lab, *cloud.Node) []stacklab.Option {
	return map[string]func(*stacklab.Lab, *cloud.Node) []stacklab.Option{
		"eventing": nil, "identity": nil, "messaging": nil, "monitoring": nil, "naming": nil, "network": nil,
		"storage":         nil,
		"clusters/groups": func(lab *stacklab.Lab, _ *cloud.Node) []stacklab.Option { return inDefaultVPC(lab) },
		"functions": func(lab *stacklab.Lab, _ *cloud.Node) []stacklab.Option {
			uploadArtifact(lab, "layer.zip", lambdalab.Zip(lab.T, map[string]string{"python/shared.py": ""}))
			return nil
		},
		"httpapis": func(lab *stacklab.Lab, _ *cloud.Node) []stacklab.Option {
			uploadArtifact(lab, "api.yaml", []byte("{openapi: 3.0.1, info: {title: stored}}"))
			return nil
		},
		"workloads/ecs": func(lab *stacklab.Lab, node *cloud.Node) []stacklab.Option {
			imported := node.Spinifex("images", "import", tinyimage.Archive(lab.T))
			require.Zero(lab.T, imported.Status, imported.Stderr)
			return inDefaultVPC(lab, stacklab.Parameter("Image", strings.TrimSpace(imported.Stdout)))
		},
	}
}

// TestEdits renames and duplicates one resource of each type, with and without a failure afterwards. An edit may be
// refused, but must not remove anything that the template in force declares.
func TestEdits(t *testing.T) {
	testkit.RequireFlag(t, *edits, "edits")
	for name, prepare := range editedTemplates() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lab, node := startCloud(t)
			var options []stacklab.Option
			if prepare != nil {
				options = prepare(lab, node)
			}
			current := decode(t, lab.File(filepath.Join("testdata", name+".yaml")))
			stack := lab.Create("edits", current.String(), options...)
			edited := map[any]bool{}
			ids := stack.PhysicalIDs()
			delete(ids, "Ipv6Block") // subnets choose their range by index, so they would keep the old block in use
			for _, id := range slices.Sorted(maps.Keys(ids)) {
				if typeName := current.resources()[id].(map[string]any)["Type"]; !edited[typeName] {
					edited[typeName] = true
					current = editResource(t, stack, current, id, options)
				}
			}
			stack.Delete()
		})
	}
}

// editResource returns the template that is in force afterwards.
func editResource(t *testing.T, stack *stacklab.Stack, d document, id string, o []stacklab.Option) document {
	other := id + "Two"
	duplicated, renamed := d.with(other, d.resources()[id]), d.renamed(id, other)
	accepted := func(edit string, edited document) bool {
		t.Logf("%s %s", edit, id)
		_, failures := tryUpdate(t, stack, edited.failingAfter(other), o...)
		if !strings.Contains(failures, "Failing CREATE_FAILED") {
			t.Logf("refused: %.200s", failures)
			return false
		}
		done, _ := tryUpdate(t, stack, edited, o...)
		return done
	}
	if accepted("duplicate", duplicated) {
		done, failures := tryUpdate(t, stack, d, o...)
		require.True(t, done, failures)
	}
	if accepted("rename", renamed) {
		return renamed
	}
	return d
}

func TestEdits_CoverTheTypesWithoutMachines(t *testing.T) {
	uncovered := resources.Handlers()
	lab := stacklab.Lab{T: t}
	for name := range editedTemplates() {
		for _, resource := range decode(t, lab.File(filepath.Join("testdata", name+".yaml"))).resources() {
			delete(uncovered, resource.(map[string]any)["Type"].(string))
		}
	}
	needMachines := strings.Fields(`
		AutoScaling::LifecycleHook AutoScaling::ScalingPolicy AutoScaling::ScheduledAction
		EC2::Instance EC2::NetworkInterfaceAttachment EC2::Volume EC2::VolumeAttachment
		EKS::AccessEntry EKS::Addon EKS::Cluster EKS::FargateProfile EKS::Nodegroup EKS::PodIdentityAssociation
		ElasticLoadBalancingV2::Listener ElasticLoadBalancingV2::ListenerCertificate
		ElasticLoadBalancingV2::ListenerRule ElasticLoadBalancingV2::LoadBalancer
		RDS::DBCluster RDS::DBInstance SecretsManager::SecretTargetAttachment`)
	for _, name := range needMachines {
		delete(uncovered, "AWS::"+name)
	}
	assert.Empty(t, slices.Sorted(maps.Keys(uncovered)), "add these types to one of editedTemplates")
}
