package iam

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// longPolicy is a valid document with as many characters that count.
func longPolicy(characters int) string {
	head, tail := `{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::`, `"}}`
	return head + strings.Repeat("a", characters-len(head)-len(tail)) + tail + "  \n"
}

// TestLimits goes one beyond each of AWS's limits.
func TestLimits(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	c := newScene(t, s)
	user, role, group := new("u"), new("r"), new("g")
	for name, limit := range map[string]struct {
		most int // calls that succeed
		do   func(ctx context.Context, i int) error
	}{
		"access keys": {2, func(ctx context.Context, _ int) error {
			_, err := s.CreateAccessKey(ctx, admin(), &api.CreateAccessKeyRequest{UserName: user})
			return err
		}},
		"versions": {4, func(ctx context.Context, _ int) error {
			_, err := s.CreatePolicyVersion(ctx, admin(), &api.CreatePolicyVersionRequest{PolicyArn: c.other, PolicyDocument: new(allowS3)})
			return err
		}},
		"groups of a user": {10, func(ctx context.Context, i int) error {
			name := new(fmt.Sprint("group", i))
			if _, err := s.CreateGroup(ctx, admin(), &api.CreateGroupRequest{GroupName: name}); err != nil {
				return err
			}
			_, err := s.AddUserToGroup(ctx, admin(), &api.AddUserToGroupRequest{UserName: user, GroupName: name})
			return err
		}},
		"attached policies": {10, func(ctx context.Context, i int) error {
			in := &api.AttachRolePolicyRequest{RoleName: role, PolicyArn: new(managed.All()[i].ARN)}
			_, err := s.AttachRolePolicy(ctx, admin(), in)
			return err
		}},
		"inline policies of a user": {2, func(ctx context.Context, i int) error {
			_, err := s.PutUserPolicy(ctx, admin(), &api.PutUserPolicyRequest{UserName: user, PolicyName: new(fmt.Sprint("p", i)), PolicyDocument: new(longPolicy(1024))})
			return err
		}},
		"inline policies of a group": {1, func(ctx context.Context, i int) error {
			_, err := s.PutGroupPolicy(ctx, admin(), &api.PutGroupPolicyRequest{GroupName: group, PolicyName: new(fmt.Sprint("p", i)), PolicyDocument: new(longPolicy(5120 - 100*i))})
			return err
		}},
		"a managed policy": {1, func(ctx context.Context, i int) error {
			_, err := s.CreatePolicy(ctx, admin(), &api.CreatePolicyRequest{PolicyName: new(fmt.Sprint("long", i)), PolicyDocument: new(longPolicy(6144 + i))})
			return err
		}},
		"a trust policy": {1, func(ctx context.Context, i int) error {
			document := strings.Replace(trustEC2, `"Effect"`, `"Sid":"`+strings.Repeat("a", 2048+i-len(trustEC2)-len(`"Sid":"",`))+`","Effect"`, 1)
			_, err := s.UpdateAssumeRolePolicy(ctx, admin(), &api.UpdateAssumeRolePolicyRequest{RoleName: role, PolicyDocument: new(document)})
			return err
		}},
		"tags": {50, func(ctx context.Context, i int) error {
			_, err := s.TagUser(ctx, admin(), &api.TagUserRequest{UserName: user, Tags: []api.Tag{{Key: new(fmt.Sprint("k", i)), Value: new("")}}})
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range limit.most {
				require.NoError(t, limit.do(ctx, i), "%d", i+1)
			}
			requireCode(t, api.CodeLimitExceededException, limit.do(ctx, limit.most))
		})
	}
}

func TestNamesAndPaths(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	for path, good := range map[string]bool{"/": true, "/a/": true, "/a/b!~/": true, "": false, "a/": false, "/a": false, "//": false, "/a b/": false, "/ä/": false, "/" + strings.Repeat("a", 511) + "/": false} {
		_, err := s.CreateUser(ctx, admin(), &api.CreateUserRequest{UserName: new("u"), Path: new(path)})
		if !good {
			requireCode(t, "ValidationError", err)
			continue
		}
		require.NoError(t, err, path)
		got, err := s.GetUser(ctx, admin(), &api.GetUserRequest{UserName: new("u")})
		require.NoError(t, err)
		assert.Equal(t, "arn:aws:iam::000000000001:user"+path+"u", *got.User.Arn)
		_, err = s.DeleteUser(ctx, admin(), &api.DeleteUserRequest{UserName: new("u")})
		require.NoError(t, err)
	}
	_, err := s.CreateRole(ctx, admin(), &api.CreateRoleRequest{RoleName: new("r"), Path: new("/aws-service-role/x/"), AssumeRolePolicyDocument: new(trustEC2)})
	requireCode(t, "ValidationError", err)
	for document, says := range map[string]string{
		`{`: "line 1", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::000000000001:user/none"},"Action":"sts:AssumeRole"}]}`: "Invalid principal in policy",
		allowS3: "Principal",
	} {
		_, err := s.CreateRole(ctx, admin(), &api.CreateRoleRequest{RoleName: new("r"), AssumeRolePolicyDocument: new(document)})
		requireCode(t, api.CodeMalformedPolicyDocumentException, err)
		require.ErrorContains(t, err, says)
	}
}
