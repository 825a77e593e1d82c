package cloudformation

import (
	"testing"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
)

const denyReplacement = `{"Statement": [
	{"Effect": "Allow", "Principal": "*", "Action": "Update:*", "Resource": "*"},
	{"Effect": "Deny", "Principal": "*", "Action": "Update:Replace", "Resource": "*"}]}`

func TestUpdateStack_OnlyThePolicyChanges(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		body := document(thing("A", "Name: a, Value: v"))
		id := r.create("app", body, "CREATE_COMPLETE")
		update := &api.UpdateStackInput{StackName: id, TemplateBody: body, StackPolicyBody: new(denyReplacement)}
		r.send(update)
		r.await(id, "UPDATE_COMPLETE")
		policy := r.send(&api.GetStackPolicyInput{StackName: id}).(*api.GetStackPolicyOutput)
		require.JSONEq(t, denyReplacement, *policy.StackPolicyBody)
		r.fails(update, noUpdates)
	})
}

func TestUpdateStack_PreviousTemplateKeepsIncludes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.objects.Store("snippet", "Name: first")
		include := "'Fn::Transform': {Name: 'AWS::Include', Parameters: {Location: 's3://b/snippet'}}"
		body := document(thing("A", "Value: !Ref P, "+include), "Parameters: {P: {Type: String, Default: v1}}")
		expand := []string{"CAPABILITY_AUTO_EXPAND"}
		id := r.startCreate(&api.CreateStackInput{TemplateBody: body, Capabilities: expand})
		r.await(id, "CREATE_COMPLETE")

		r.objects.Store("snippet", "Name: second")
		r.send(&api.UpdateStackInput{
			StackName: id, UsePreviousTemplate: new(true), Capabilities: expand,
			Parameters: []api.Parameter{{ParameterKey: new("P"), ParameterValue: new("v2")}},
		})
		r.await(id, "UPDATE_COMPLETE")
		require.Equal(t, "first=v2", r.things.state())
	})
}

func TestStackPolicy_CoversReplacementByHandler(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := r.create("app", document(thing("A", "Name: a, Value: v")), "CREATE_COMPLETE")
		original := r.things.ids()
		r.send(&api.SetStackPolicyInput{StackName: id, StackPolicyBody: new(denyReplacement)})
		r.update(id, document(thing("A", "Name: a, Value: replaced")), "UPDATE_ROLLBACK_COMPLETE")
		require.Equal(t, original, r.things.ids())
	})
}

func TestRollback_RevertsEveryUnfinishedUpdate(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		original := document(thing("A", "Name: a, Value: first"))
		id := r.create("app", original, "CREATE_COMPLETE")
		fail := func(body *string) {
			r.send(&api.UpdateStackInput{StackName: id, TemplateBody: body, DisableRollback: new(true)})
			r.await(id, "UPDATE_FAILED")
		}
		fail(document(thing("A", "Name: a, Value: second"), thing("B", "Name: b, Value: bad", "DependsOn: A")))
		r.things.with(func() { r.things.broken = "a" })
		fail(original)
		r.things.with(func() { r.things.broken = "" })
		r.send(&api.RollbackStackInput{StackName: id})
		r.await(id, "UPDATE_ROLLBACK_COMPLETE")
		require.Equal(t, "a=first", r.things.state())
	})
}
