package policies

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/autoscaling/autoscalingapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
)

// countedGroups has a group of every name but one, and counts the reads.
type countedGroups struct {
	autoscalingapi.Groups
	deleted string
	reads   int
}

func (g *countedGroups) Get(_ context.Context, _, name string) (autoscalingapi.Group, error) {
	g.reads++
	if name == g.deleted {
		return autoscalingapi.Group{}, autoscalingapi.ErrNoGroup
	}
	return autoscalingapi.Group{ID: name, Name: name}, nil
}

func TestDescribeScheduledActions_ReadsOnlyGroupsOfThePage(t *testing.T) {
	withRig(t, func(r *rig) {
		groups := &countedGroups{}
		r.deps.Groups = groups
		names := []string{"a-1", "a-2", "a", "b", "c"}
		for _, name := range names {
			_, err := r.PutScheduledAction(r.t.Context(), r.call, &api.PutScheduledUpdateGroupActionType{
				AutoScalingGroupName: &name,
				ScheduledActionName:  new("nightly"),
				Recurrence:           new("0 0 * * *"),
				MinSize:              new(int32(0)),
			})
			require.NoError(r.t, err)
		}
		groups.deleted = "c"
		in := &api.DescribeScheduledActionsType{MaxRecords: new(int32(1))}
		for _, name := range names[:4] {
			groups.reads = 0
			out, err := r.DescribeScheduledActions(r.t.Context(), r.call, in)
			require.NoError(r.t, err)
			require.Equal(r.t, name, *out.ScheduledUpdateGroupActions[0].AutoScalingGroupName)
			require.Equal(r.t, 2, groups.reads)
			in.NextToken = out.NextToken
		}
		require.Nil(r.t, in.NextToken)
	})
}
