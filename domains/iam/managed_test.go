package iam

import (
	"context"
	"errors"
	"fmt"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const queuePolicy = "arn:aws:iam::aws:policy/service-role/AWSLambdaSQSQueueExecutionRole"

// userWithGrants stores a user and returns a call of that user.
func userWithGrants(t testing.TB, s *Service, name string, g grants, groups ...string) *aws.Call {
	t.Helper()
	h, err := newHead(AdministratorAccount, idUser, name, nil, nil)
	require.NoError(t, err)
	require.NoError(t, s.users.create(t.Context(), &userRecord{head: h, grants: g, Groups: groups}))
	return &aws.Call{Account: h.Account, Principal: h.arn(kindUser), UserID: h.ID}
}

func onAnyResource(call *aws.Call, service, name string) *aws.Authorization {
	return &aws.Authorization{
		Call: call, Operation: aws.Operation{Service: service, Name: name}, Protocol: "query", Resources: []string{"*"},
	}
}

// Nothing polls the gates here, so each part has to notice the switch itself.
func TestManagedPolicies_SwitchWithTheFormat(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	ctx, nodes := t.Context(), kvstore.Open(js, messaging.NodesBucket)
	s := newService(t, js).WithFormats(formats.NewGate(nodes))
	call := userWithGrants(t, s, "worker", grants{Attached: []string{queuePolicy}})
	d := runDirectory(t, NewDirectory(s.bucket, s.sealer, nil).WithFormats(formats.NewGate(nodes)))

	check := func(published bool, version string) {
		assert.Equal(t, published, d.Authorize(ctx, onAnyResource(call, "logs", "PutLogEvents")) == nil)
		assert.Equal(t, published, d.Authorize(ctx, onAnyResource(call, "sqs", "DeleteQueue")) != nil)
		simulated, err := s.SimulatePrincipalPolicy(ctx, admin(), &api.SimulatePrincipalPolicyRequest{
			PolicySourceArn: &call.Principal, ActionNames: []string{"logs:PutLogEvents"},
		})
		require.NoError(t, err)
		assert.Equal(t, published, *simulated.EvaluationResults[0].EvalDecision == "allowed")
		arn := new("arn:aws:iam::aws:policy/AmazonS3FullAccess")
		got, err := s.GetPolicy(ctx, admin(), &api.GetPolicyRequest{PolicyArn: arn})
		require.NoError(t, err)
		assert.Equal(t, version, *got.Policy.DefaultVersionId)
		_, err = s.GetPolicyVersion(ctx, admin(), &api.GetPolicyVersionRequest{PolicyArn: arn, VersionId: &version})
		assert.NoError(t, err)
	}
	check(false, "v1")
	require.NoError(t, formats.Enable(ctx, nodes, []formats.Feature{formats.ManagedPolicies}))
	check(true, "v2")
}

type unreadableGate struct{}

func (unreadableGate) Enabled(formats.Feature) bool { return false }
func (unreadableGate) Load(context.Context) error   { return errors.New("no leader") }

func TestManagedPolicies_UnknownFormat(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := newService(t, js).WithFormats(unreadableGate{})
	call := userWithGrants(t, s, "worker", grants{Attached: []string{queuePolicy}})
	_, err := s.GetPolicy(t.Context(), admin(), &api.GetPolicyRequest{PolicyArn: new(queuePolicy)})
	requireCode(t, "ServiceUnavailable", err)

	d := NewDirectory(s.bucket, s.sealer, nil).WithFormats(unreadableGate{})
	d.view, d.applied = newView(), 1000 // the records are up to date
	require.Error(t, d.catchUp(t.Context()))
	requireCode(t, "ServiceUnavailable", d.Authorize(t.Context(), onAnyResource(call, "sqs", "DeleteQueue")))
}

func TestManagedPolicyChanges(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx, arns := newService(t, js), t.Context(), ManagedPolicyARNs()
	attach := func(names ...string) grants {
		return grants{Attached: each(names, func(name string) string { return arns[name] })}
	}
	group := &groupRecord{grants: grants{Attached: []string{queuePolicy}}}
	group.head = head{Account: AdministratorAccount, Name: "workers", Path: "/", ID: "AGPA1"}
	require.NoError(t, s.groups.create(ctx, group))
	role := &roleRecord{grants: attach("AmazonEBSCSIDriverPolicy")}
	role.head = head{Account: AdministratorAccount, Name: "driver", Path: "/", ID: "AROA1"}
	require.NoError(t, s.roles.create(ctx, role))
	request := &api.CreatePolicyRequest{PolicyName: new("p"), PolicyDocument: new(allowS3)}
	own, err := s.CreatePolicy(ctx, admin(), request)
	require.NoError(t, err)

	userWithGrants(t, s, "member", grants{}, group.ID)
	userWithGrants(t, s, "bounded", grants{Attached: []string{administratorPolicy}, Boundary: queuePolicy})
	userWithGrants(t, s, "leaked", grants{Attached: []string{*own.Policy.Arn, arns["AWSCompromisedKeyQuarantineV3"]}})
	userWithGrants(t, s, "password", attach("IAMUserChangePassword"))
	// These are not affected.
	userWithGrants(t, s, "allowed-anyway", attach("AdministratorAccess"), group.ID)
	userWithGrants(t, s, "outside-boundary", grants{Boundary: *own.Policy.Arn}, group.ID)
	userWithGrants(t, s, "same-condition", attach("AmazonEC2ContainerServiceEventsRole"))

	changes, err := s.ManagedPolicyChanges(ctx, AdministratorAccount, []string{
		"ec2:DeleteVolume", "iam:ChangePassword", "iam:PassRole",
		"logs:PutLogEvents", "s3:GetObject", "sqs:DeleteQueue",
	})
	require.NoError(t, err)
	got := map[string]string{}
	for _, change := range changes {
		got[path.Base(change.Principal)] = fmt.Sprint(change.Changes)
		assert.Len(t, change.Policies, 1, change.Principal)
	}
	const queue = "[{loses allowed none [sqs:DeleteQueue]} {gains none allowed [logs:PutLogEvents]}]"
	assert.Equal(t, map[string]string{
		"workers": queue,
		"member":  queue,
		"bounded": queue,
		"driver":  "[{loses allowed conditional [ec2:DeleteVolume]}]",
		"leaked": "[{loses allowed denied [s3:GetObject]} {loses none denied [logs:PutLogEvents]} " +
			"{gains denied none [sqs:DeleteQueue]}]",
		"password": "[{differs conditional conditional [iam:ChangePassword]}]",
	}, got)
}

func BenchmarkAuthorizeManaged(b *testing.B) {
	_, _, js := testkit.StartTestJetStream(b)
	s, d := newService(b, js), startDirectory(b, js)
	for _, name := range []string{"AdministratorAccess", "ReadOnlyAccess"} {
		call := userWithGrants(b, s, name, grants{Attached: []string{ManagedPolicyARNs()[name]}})
		a := onAnyResource(call, "ec2", "DescribeVpcs")
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := d.Authorize(b.Context(), a); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
