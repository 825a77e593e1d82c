package iam

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestWhoMayAdministerSomeOnly has administrators whose policies end at a path, a tag, a policy or a boundary.
func TestWhoMayAdministerSomeOnly(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	ops := map[string]aws.Operation{}
	for _, op := range Operations(s) {
		ops[op.Name] = op
	}
	do := func(name, input string) {
		in := ops[name].NewInput()
		require.NoError(t, json.Unmarshal([]byte(input), in))
		_, err := ops[name].Handler(ctx, admin(), in)
		require.NoError(t, err, name)
	}
	const power = "arn:aws:iam::aws:policy/PowerUserAccess"
	do("CreateUser", `{"UserName":"eve"}`)
	do("CreateUser", `{"UserName":"free"}`)
	do("CreateUser", `{"UserName":"bound","Path":"/dev/","PermissionsBoundary":"`+power+`","Tags":[{"Key":"team","Value":"web"}]}`)
	do("CreateInstanceProfile", `{"InstanceProfileName":"vm","Path":"/prod/","Tags":[{"Key":"env","Value":"prod"}]}`)
	eve, err := s.GetUser(ctx, admin(), &api.GetUserRequest{UserName: new("eve")})
	require.NoError(t, err)
	call := &aws.Call{Account: AdministratorAccount, Principal: *eve.User.Arn, UserID: *eve.User.UserId}
	d := startDirectory(t, js)

	const allowed, denied = true, false
	only := func(rest string) string { return `{"Effect":"Allow","Action":"iam:*",` + rest + `}` }
	but := func(rest string) string {
		return `{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"iam:*",` + rest + `}`
	}
	notPower := but(`"Resource":"*","Condition":{"ArnEquals":{"iam:PolicyARN":"` + power + `"}}`)
	bounded := only(`"Resource":"*","Condition":{"StringEquals":{"iam:PermissionsBoundary":"` + power + `"}}`)
	devs := only(`"Resource":"arn:aws:iam::*:user/dev/*"`)
	web := only(`"Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/team":"web"}}`)
	for _, c := range []struct {
		policy, op, in string
		want           bool
	}{
		{notPower, "AttachUserPolicy", `{"UserName":"free","PolicyArn":"` + power + `"}`, denied},
		{notPower, "AttachRolePolicy", `{"RoleName":"r","PolicyArn":"` + power + `"}`, denied},
		{notPower, "AttachUserPolicy", `{"UserName":"free","PolicyArn":"arn:aws:iam::aws:policy/ReadOnlyAccess"}`, allowed},
		{bounded, "CreateUser", `{"UserName":"new","PermissionsBoundary":"` + power + `"}`, allowed},
		{bounded, "CreateUser", `{"UserName":"new"}`, denied},
		{bounded, "PutUserPermissionsBoundary", `{"UserName":"bound","PermissionsBoundary":"arn:aws:iam::aws:policy/AdministratorAccess"}`, denied},
		{bounded, "PutUserPolicy", `{"UserName":"bound"}`, allowed},
		{bounded, "PutUserPolicy", `{"UserName":"free"}`, denied},
		{but(`"Resource":"*","Condition":{"StringEquals":{"iam:AWSServiceName":"spot.amazonaws.com"}}`), "CreateServiceLinkedRole", `{"AWSServiceName":"spot.amazonaws.com"}`, denied},
		{devs, "UpdateUser", `{"UserName":"bound","NewUserName":"other"}`, allowed},
		{devs, "UpdateUser", `{"UserName":"bound","NewPath":"/"}`, denied},
		{devs, "UpdateUser", `{"UserName":"bound","NewUserName":"boss","NewPath":"/ops/"}`, denied},
		{web, "UpdateUser", `{"UserName":"bound","NewUserName":"other"}`, allowed},
		{but(`"Resource":"arn:aws:iam::*:instance-profile/prod/*"`), "DeleteInstanceProfile", `{"InstanceProfileName":"vm"}`, denied},
		{but(`"Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/env":"prod"}}`), "DeleteInstanceProfile", `{"InstanceProfileName":"vm"}`, denied},
	} {
		_, err := s.PutUserPolicy(ctx, admin(), &api.PutUserPolicyRequest{
			UserName: new("eve"), PolicyName: new("p"), PolicyDocument: new(`{"Version":"2012-10-17","Statement":[` + c.policy + `]}`),
		})
		require.NoError(t, err)
		require.NoError(t, d.catchUp(ctx))
		op := ops[c.op]
		in := op.NewInput()
		require.NoError(t, json.Unmarshal([]byte(c.in), in))
		plan, err := op.NewPlan(call, in, nil)
		require.NoError(t, err)
		err = d.Authorize(ctx, &aws.Authorization{
			Call: call, Operation: op, Input: in, Resources: plan.ARNs(), Conditions: plan.Keys, Protocol: "query",
		})
		if c.want {
			assert.NoError(t, err, "%s %s", c.op, c.in)
		} else {
			assert.ErrorContains(t, err, "is not authorized", "%s %s", c.op, c.in)
		}
	}
}

// TestTagKeysAreTheSameAsConditionKeys has letters that are the same as ASCII ones for some comparisons only: where a policy
// keeps its hands off a tag, the tag is not to be changed under another spelling, nor hidden by a second one.
func TestTagKeysAreTheSameAsConditionKeys(t *testing.T) {
	have := []resource.Tag{{Key: "id", Value: "1"}, {Key: "site", Value: "prod"}}
	got, err := mergeTags(have, []api.Tag{{Key: new("\u017fite"), Value: new("test")}, {Key: new("\u0130d"), Value: new("2")}})
	require.NoError(t, err)
	assert.Equal(t, []resource.Tag{{Key: "site", Value: "prod"}, {Key: "\u0130d", Value: "2"}, {Key: "\u017fite", Value: "test"}}, got)
}

// TestTagsOfWhatOtherServicesHave has somebody who may do everything in EC2 but to what is tagged as in production.
func TestTagsOfWhatOtherServicesHave(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	made, err := s.CreateUser(ctx, admin(), &api.CreateUserRequest{UserName: new("eve")})
	require.NoError(t, err)
	_, err = s.PutUserPolicy(ctx, admin(), &api.PutUserPolicyRequest{UserName: new("eve"), PolicyName: new("p"), PolicyDocument: new(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
			{"Effect":"Deny","Action":"ec2:*","Resource":"*","Condition":{"StringEquals":{"ec2:ResourceTag/env":"prod"}}}]}`)})
	require.NoError(t, err)
	d := startDirectory(t, js)
	const prod, other = "arn:aws:ec2:us-east-1:000000000001:vpc/vpc-1", "arn:aws:ec2:us-east-1:000000000001:vpc/vpc-2"
	var asked []string
	a := &aws.Authorization{
		Call:      &aws.Call{Account: AdministratorAccount, Principal: *made.User.Arn, UserID: *made.User.UserId},
		Operation: aws.Operation{Service: "ec2", Name: "DeleteVpc"}, Protocol: "query",
		Tags: func(_ context.Context, arns []string) (map[string]map[string]string, error) {
			asked = arns
			return map[string]map[string]string{prod: {"Env": "prod", "env": "test"}}, nil
		},
	}
	a.Resources = []string{other}
	require.NoError(t, d.Authorize(ctx, a))
	assert.Equal(t, []string{other}, asked)
	a.Resources = []string{other, prod}
	require.ErrorContains(t, d.Authorize(ctx, a), "with an explicit deny")
	a.Tags = func(context.Context, []string) (map[string]map[string]string, error) { return nil, errors.New("away") }
	requireCode(t, "ServiceUnavailable", d.Authorize(ctx, a))
	a.Resources = []string{"*"}
	require.NoError(t, d.Authorize(ctx, a), "nothing to ask for")
}

func TestListPolicyTags_AWSManagedPolicy(t *testing.T) {
	request := &api.ListPolicyTagsRequest{PolicyArn: new(administratorPolicy)}
	out, err := new(Service).ListPolicyTags(t.Context(), admin(), request)
	require.NoError(t, err)
	assert.Empty(t, out.Tags)
}
