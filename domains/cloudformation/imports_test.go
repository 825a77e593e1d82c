package cloudformation

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func (*things) Identifiers() []string { return []string{"Id"} }

// Locate finds the things of rig.existing, whose IDs are their names.
func (f *things) Locate(_ context.Context, r *provider.Request, _ map[string]string) (err error) {
	f.with(func() {
		r.State.PhysicalID, _ = r.Properties["Name"].(string)
		if f.live[r.State.PhysicalID] == nil {
			err = provider.ErrNotFound
		}
	})
	return err
}

func (f *things) Adopt(ctx context.Context, r *provider.Request) error {
	return f.call(ctx, "adopt", r, func() error { return nil })
}

func (*things) Disown(context.Context, *provider.Request) error { return nil }

// existing creates a thing outside any stack, and returns its declaration.
func (r *rig) existing(id, policy string) string {
	name := strings.ToLower(id)
	r.things.with(func() { r.things.live[name] = provider.Properties{"Name": name, "Value": "v"} })
	return thing(id, "Value: v, Name: "+name, policy)
}

func (r *rig) plan(in *api.CreateChangeSetInput) *api.DescribeChangeSetOutput {
	r.t.Helper()
	in.ChangeSetName = new("set" + resource.NewUUID())
	return r.describeChangeSet(r.send(in).(*api.CreateChangeSetOutput).Id)
}

func (r *rig) describeChangeSet(arn *string) *api.DescribeChangeSetOutput {
	r.t.Helper()
	return r.send(&api.DescribeChangeSetInput{ChangeSetName: arn}).(*api.DescribeChangeSetOutput)
}

func (r *rig) execute(set *api.DescribeChangeSetOutput, status string) {
	r.t.Helper()
	require.Nil(r.t, set.StatusReason)
	r.send(&api.ExecuteChangeSetInput{ChangeSetName: set.ChangeSetId})
	r.await(set.StackId, status)
}

func importing(stack string, body *string, ids ...string) *api.CreateChangeSetInput {
	in := &api.CreateChangeSetInput{StackName: &stack, ChangeSetType: new("IMPORT"), TemplateBody: body}
	for _, id := range ids {
		in.ResourcesToImport = append(in.ResourcesToImport, api.ResourceToImport{
			LogicalResourceId: &id, ResourceType: new("Test::Fake::Thing"),
			ResourceIdentifier: map[string]string{"Id": strings.ToLower(id)},
		})
	}
	return in
}

const deleted = "DeletionPolicy: Delete"

func TestImport_StackManagesTheResourceAfterwards(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		a, b := r.existing("A", deleted), r.existing("B", deleted)
		set := r.plan(importing("app", document(a), "A"))
		require.Equal(t, "Import", *set.Changes[0].ResourceChange.Action)
		require.Equal(t, "a", *set.Changes[0].ResourceChange.PhysicalResourceId)
		r.execute(set, "IMPORT_COMPLETE")
		require.Contains(t, r.events(set.StackId), "A IMPORT_IN_PROGRESS\nA IMPORT_COMPLETE\n")
		require.Equal(t, "EXECUTE_COMPLETE", *r.describeChangeSet(set.ChangeSetId).ExecutionStatus)
		r.execute(r.plan(importing("app", document(a, b), "B")), "IMPORT_COMPLETE")
		r.update(set.StackId, document(b), "UPDATE_COMPLETE")
		require.Equal(t, "b=v", r.things.state())
		r.delete(set.StackId, "DELETE_COMPLETE")
		require.Empty(t, r.things.state())
	})
}

func TestImport_Refusals(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		a, b := r.existing("A", deleted), r.existing("B", deleted)
		first, second := r.plan(importing("first", document(a), "A")), r.plan(importing("second", document(a), "A"))
		r.execute(first, "IMPORT_COMPLETE")
		r.execute(second, "IMPORT_ROLLBACK_COMPLETE")
		require.Contains(t, r.events(second.StackId), "A IMPORT_FAILED a already exists in stack "+*first.StackId)
		for reason, in := range map[string]*api.CreateChangeSetInput{
			"already exists in stack":    importing("second", document(a), "A"),
			"is already in the stack":    importing("first", document(a), "A"),
			"is not in the template":     importing("first", document(a), "B"),
			"modified resources [A]":     importing("first", document(b), "B"),
			"must have a DeletionPolicy": importing("first", document(a, r.existing("C", "")), "C"),
			"was not found":              importing("first", document(a, thing("D", "Name: d", deleted)), "D"),
			"imported twice":             importing("first", document(a, b, thing("E", "Name: b", deleted)), "B", "E"),
		} {
			require.Contains(t, *r.plan(in).StatusReason, reason)
		}
		r.execute(r.plan(importing("second", document(b), "B")), "IMPORT_COMPLETE")

		in := importing("third", document(a))
		in.ChangeSetName = new("empty")
		r.fails(in, "ResourcesToImport must be specified")
		r.upgraded.Store(false)
		in.ResourcesToImport = importing("third", nil, "A").ResourcesToImport
		r.fails(in, "import cannot be used until every node")
	})
}

func TestImport_RollbackDeletesNothing(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		own := thing("Own", "Name: own, Value: v")
		id := r.create("app", document(own), "CREATE_COMPLETE")
		a, b := r.existing("A", deleted), r.existing("B", deleted)
		r.things.with(func() { r.things.broken = "b" })
		r.execute(r.plan(importing("app", document(own, a, b), "A", "B")), "IMPORT_ROLLBACK_COMPLETE")
		require.Contains(t, r.events(id), "A IMPORT_ROLLBACK_COMPLETE")
		r.fails(&api.UpdateStackInput{StackName: id, TemplateBody: document(own)}, noUpdates)

		c := r.existing("C", "DeletionPolicy: RetainExceptOnCreate")
		failing := document(own, c, thing("Bad", "Name: bad, Value: bad", "DependsOn: C"))
		in := &api.CreateChangeSetInput{StackName: id, TemplateBody: failing, ImportExistingResources: new(true)}
		r.execute(r.plan(in), "UPDATE_ROLLBACK_COMPLETE")
		require.Equal(t, "a=v b=v c=v own=v", r.things.state(), "the rollback of a creation would delete it")
		in.OnStackFailure = new("DO_NOTHING")
		r.execute(r.plan(in), "UPDATE_FAILED")
		r.delete(id, "DELETE_COMPLETE")
		require.Equal(t, "a=v b=v c=v", r.things.state())
	})
}

func TestImport_ContinuesAfterFailover(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		set := r.plan(importing("app", document(r.existing("A", deleted)), "A"))
		seen := map[string]bool{}
		r.things.with(func() {
			r.things.crash = func(ctx context.Context, point string) error {
				if !seen[point] {
					seen[point] = true
					(*r.killLeader.Load())()
					<-ctx.Done()
				}
				return context.Cause(ctx)
			}
		})
		r.execute(set, "IMPORT_COMPLETE")
		require.Len(t, seen, 2)
	})
}

func TestImportExisting_AppliesToNestedStacks(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		in := &api.CreateChangeSetInput{
			StackName: new("app"), ChangeSetType: new("CREATE"), ImportExistingResources: new(true),
			TemplateBody: document(r.nested("Child", "child", document(r.existing("A", deleted)))),
		}
		refused := r.plan(in)
		require.Contains(t, *refused.StatusReason, "set its DeletionPolicy to Retain")
		in.StackName = refused.StackId
		r.nested("Child", "child", document(r.existing("A", "DeletionPolicy: Retain"), thing("B", "Name: b, Value: v")))
		r.execute(r.plan(in), "CREATE_COMPLETE")
		require.ElementsMatch(t, []string{"adopt a", "create b"}, r.things.log)
	})
}

func TestImport_ReferenceReplacesLiteralName(t *testing.T) {
	for _, explicit := range []bool{true, false} {
		withRig(t, func(t *testing.T, r *rig) {
			id := r.create("app", document(thing("User", "Name: a, Value: own")), "CREATE_COMPLETE")
			body := document(r.existing("A", "DeletionPolicy: Retain"), thing("User", "Name: !Ref A, Value: own"))
			if explicit {
				r.execute(r.plan(importing("app", body, "A")), "IMPORT_COMPLETE")
			} else {
				in := &api.CreateChangeSetInput{StackName: id, TemplateBody: body, ImportExistingResources: new(true)}
				r.execute(r.plan(in), "UPDATE_COMPLETE")
			}
			require.Equal(t, "a=own a=v", r.things.state())
		})
	}
}

func TestImport_RollbackDeletesReplacement(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		set := r.plan(importing("app", document(r.existing("A", deleted)), "A"))
		r.execute(set, "IMPORT_COMPLETE")
		bad := thing("Bad", "Name: bad, Value: bad", "DependsOn: A")
		replaced := thing("A", "Name: a, Value: replaced", deleted)
		r.update(set.StackId, document(replaced, bad), "UPDATE_ROLLBACK_COMPLETE")
		require.Equal(t, "a=v", r.things.state())
	})
}
