package iam

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const (
	allowS3  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
	trustEC2 = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
)

func newSealer(t testing.TB) *seal.Sealer {
	t.Helper()
	sealer, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), "keys/sealing.key")
	require.NoError(t, err)
	return sealer
}

// newService makes a Service as a process of its own would: with its own handle of the bucket.
func newService(t testing.TB, js jetstream.JetStream) *Service {
	t.Helper()
	s := New(Deps{Records: kvstore.Open(js, Bucket), Sealer: newSealer(t)})
	s.rounds = 1
	return s
}

func admin() *aws.Call {
	return &aws.Call{Account: AdministratorAccount, Principal: "arn:aws:iam::000000000001:user/admin"}
}

// startDirectory runs a Directory until the end of the test.
func startDirectory(t testing.TB, js jetstream.JetStream) *Directory {
	t.Helper()
	return runDirectory(t, NewDirectory(kvstore.Open(js, Bucket), newSealer(t), nil))
}

func runDirectory(t testing.TB, d *Directory) *Directory {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var loops sync.WaitGroup
	loops.Go(func() { assert.NoError(t, d.Run(ctx)) })
	t.Cleanup(func() { cancel(); loops.Wait() })
	testkit.Eventually(t, 10*time.Second, func() (bool, string) { return d.Ready() == nil, "not ready" })
	return d
}

func requireCode(t *testing.T, want string, err error) {
	t.Helper()
	require.Equal(t, want, code(err), "%v", err)
}

func TestAdministratorIsMadeOnce(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	got := make([]Administrator, 6)
	var wg sync.WaitGroup
	for i := range got {
		service := newService(t, js)
		wg.Go(func() {
			var err error
			got[i], err = service.EnsureAdministrator(t.Context())
			assert.NoError(t, err)
		})
	}
	wg.Wait()
	created := 0
	for _, a := range got {
		if a.Created {
			created++
		}
		assert.Equal(t, got[0].Credential, a.Credential)
		assert.NotContains(t, fmt.Sprintf("%v %+v %#v", a, a, a), a.Secret)
	}
	assert.Equal(t, 1, created)
	for e, err := range kvstore.Open(js, Bucket).List(t.Context(), "") {
		require.NoError(t, err)
		assert.NotContains(t, string(e.Value), got[0].Secret, e.Key)
	}
	service := newService(t, js)
	_, err := service.DeleteAccessKey(t.Context(), admin(), &api.DeleteAccessKeyRequest{AccessKeyId: new(got[0].AccessKeyID)})
	require.NoError(t, err)
	_, err = service.EnsureAdministrator(t.Context())
	require.ErrorIs(t, err, ErrNoActiveKey, "a deleted key does not come back")
}

// TestKeysOfTheEarlierFormAreTakenOver begins with the records that an earlier release has written.
func TestKeysOfTheEarlierFormAreTakenOver(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := newService(t, js)
	sealed, err := s.sealer.Seal([]byte("secret"), sealContext(AdministratorAccount, "AKIAOLDOLDOLDOLDOLD1"))
	require.NoError(t, err)
	for k, v := range map[string]string{
		"000000000001.user.admin":               `{"version":1,"account":"000000000001","name":"admin","path":"/","id":"AIDAOLD","created":"2026-01-01T00:00:00Z"}`,
		"000000000001.key.AKIAOLDOLDOLDOLDOLD1": fmt.Sprintf(`{"version":1,"account":"000000000001","id":"AKIAOLDOLDOLDOLDOLD1","user":"admin","secret":%q,"status":"Active","created":"2026-01-01T00:00:00Z"}`, sealed),
	} {
		_, err := s.bucket.Put(t.Context(), k, []byte(v))
		require.NoError(t, err)
	}
	a, err := s.EnsureAdministrator(t.Context())
	require.NoError(t, err)
	assert.Equal(t, "AKIAOLDOLDOLDOLDOLD1", a.AccessKeyID)
	assert.Equal(t, "secret", a.Secret)
	attached, err := s.ListAttachedUserPolicies(t.Context(), admin(), &api.ListAttachedUserPoliciesRequest{UserName: new("admin")})
	require.NoError(t, err)
	require.Len(t, attached.AttachedPolicies, 1)
}

func TestDeletesAreRefusedWhileSomethingIsLeft(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	_, err := s.CreateUser(ctx, admin(), &api.CreateUserRequest{UserName: new("bob")})
	require.NoError(t, err)
	_, err = s.CreateUser(ctx, admin(), &api.CreateUserRequest{UserName: new("BOB")})
	requireCode(t, api.CodeEntityAlreadyExistsException, err)
	_, err = s.GetUser(ctx, admin(), &api.GetUserRequest{UserName: new("BOB")})
	requireCode(t, api.CodeNoSuchEntityException, err)
	_, err = s.CreateGroup(ctx, admin(), &api.CreateGroupRequest{GroupName: new("g")})
	require.NoError(t, err)
	p, err := s.CreatePolicy(ctx, admin(), &api.CreatePolicyRequest{PolicyName: new("p"), PolicyDocument: new(allowS3)})
	require.NoError(t, err)
	_, err = s.AttachUserPolicy(ctx, admin(), &api.AttachUserPolicyRequest{UserName: new("bob"), PolicyArn: p.Policy.Arn})
	require.NoError(t, err)
	_, err = s.AddUserToGroup(ctx, admin(), &api.AddUserToGroupRequest{UserName: new("bob"), GroupName: new("g")})
	require.NoError(t, err)
	_, err = s.UpdateUser(ctx, admin(), &api.UpdateUserRequest{UserName: new("bob"), NewUserName: new("robert"), NewPath: new("/a/")})
	require.NoError(t, err)

	_, err = s.DeletePolicy(ctx, admin(), &api.DeletePolicyRequest{PolicyArn: p.Policy.Arn})
	requireCode(t, api.CodeDeleteConflictException, err)
	_, err = s.DeleteGroup(ctx, admin(), &api.DeleteGroupRequest{GroupName: new("g")})
	requireCode(t, api.CodeDeleteConflictException, err)
	_, err = s.DeleteUser(ctx, admin(), &api.DeleteUserRequest{UserName: new("robert")})
	requireCode(t, api.CodeDeleteConflictException, err)
	got, err := s.GetGroup(ctx, admin(), &api.GetGroupRequest{GroupName: new("g")})
	require.NoError(t, err)
	require.Len(t, got.Users, 1)
	assert.Equal(t, "arn:aws:iam::000000000001:user/a/robert", *got.Users[0].Arn)

	_, err = s.DetachUserPolicy(ctx, admin(), &api.DetachUserPolicyRequest{UserName: new("robert"), PolicyArn: p.Policy.Arn})
	require.NoError(t, err)
	_, err = s.DeletePolicy(ctx, admin(), &api.DeletePolicyRequest{PolicyArn: p.Policy.Arn})
	require.NoError(t, err, "a link that the rename left behind keeps nothing")
	_, err = s.RemoveUserFromGroup(ctx, admin(), &api.RemoveUserFromGroupRequest{UserName: new("robert"), GroupName: new("g")})
	require.NoError(t, err)
	_, err = s.DeleteGroup(ctx, admin(), &api.DeleteGroupRequest{GroupName: new("g")})
	require.NoError(t, err)
	_, err = s.DeleteUser(ctx, admin(), &api.DeleteUserRequest{UserName: new("robert")})
	require.NoError(t, err)
}

// TestNoAttachmentOutlivesItsPolicy has two processes race: one attaches, one deletes.
func TestNoAttachmentOutlivesItsPolicy(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	one, two, ctx := newService(t, js), newService(t, js), t.Context()
	_, err := one.CreateRole(ctx, admin(), &api.CreateRoleRequest{RoleName: new("r"), AssumeRolePolicyDocument: new(trustEC2)})
	require.NoError(t, err)
	for i := range 40 {
		p, err := one.CreatePolicy(ctx, admin(), &api.CreatePolicyRequest{PolicyName: new("p"), PolicyDocument: new(allowS3)})
		require.NoError(t, err)
		var attached, deleted error
		var wg sync.WaitGroup
		wg.Go(func() {
			_, attached = one.AttachRolePolicy(ctx, admin(), &api.AttachRolePolicyRequest{RoleName: new("r"), PolicyArn: p.Policy.Arn})
		})
		wg.Go(func() { _, deleted = two.DeletePolicy(ctx, admin(), &api.DeletePolicyRequest{PolicyArn: p.Policy.Arn}) })
		wg.Wait()
		list, err := one.ListAttachedRolePolicies(ctx, admin(), &api.ListAttachedRolePoliciesRequest{RoleName: new("r")})
		require.NoError(t, err)
		if attached != nil {
			requireCode(t, api.CodeNoSuchEntityException, attached)
			require.NoError(t, deleted)
			require.Empty(t, list.AttachedPolicies, "round %d", i)
			continue
		}
		requireCode(t, api.CodeDeleteConflictException, deleted)
		require.Len(t, list.AttachedPolicies, 1)
		_, err = one.DetachRolePolicy(ctx, admin(), &api.DetachRolePolicyRequest{RoleName: new("r"), PolicyArn: p.Policy.Arn})
		require.NoError(t, err)
		_, err = one.DeletePolicy(ctx, admin(), &api.DeletePolicyRequest{PolicyArn: p.Policy.Arn})
		require.NoError(t, err)
	}
}

func TestDirectoryDecides(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	first, err := s.EnsureAdministrator(ctx)
	require.NoError(t, err)
	d := startDirectory(t, js)
	creds, err := d.SigningKey(ctx, first.AccessKeyID, "")
	require.NoError(t, err)
	assert.Equal(t, first.Secret, creds.Secret)

	made, err := s.CreateUser(ctx, admin(), &api.CreateUserRequest{UserName: new("eve"), Path: new("/x/")})
	require.NoError(t, err)
	k, err := s.CreateAccessKey(ctx, admin(), &api.CreateAccessKeyRequest{UserName: new("eve")})
	require.NoError(t, err)
	creds, err = d.SigningKey(ctx, *k.AccessKey.AccessKeyId, "")
	require.NoError(t, err, "a key is known as soon as it is made")
	call := &aws.Call{Account: AdministratorAccount, Principal: creds.Identity.Principal, UserID: creds.Identity.UserID}
	assert.Equal(t, *made.User.Arn, call.Principal)
	ask := func(protocol string) error {
		return d.Authorize(ctx, &aws.Authorization{Call: call, Operation: aws.Operation{Service: "s3", Name: "GetObject"}, Resources: []string{"arn:aws:s3:::b/k"}, Protocol: protocol})
	}
	denied, ok := errors.AsType[*aws.Error](ask("query"))
	require.True(t, ok)
	assert.Equal(t, "AccessDenied", denied.Code)
	assert.Equal(t, "User: arn:aws:iam::000000000001:user/x/eve is not authorized to perform: s3:GetObject on resource: arn:aws:s3:::b/k because no identity-based policy allows the s3:GetObject action", denied.Message)
	requireCode(t, "AccessDeniedException", ask("json"))
	ec2, ok := errors.AsType[*aws.Error](ask("ec2"))
	require.True(t, ok)
	assert.Equal(t, "UnauthorizedOperation", ec2.Code)
	_, encoded, _ := bytes.Cut([]byte(ec2.Message), []byte("failure message: "))
	text, err := s.DecodeDenial(AdministratorAccount, string(encoded))
	require.NoError(t, err)
	assert.Contains(t, text, `"action":"s3:GetObject"`)

	_, err = s.PutUserPolicy(ctx, admin(), &api.PutUserPolicyRequest{UserName: new("eve"), PolicyName: new("p"), PolicyDocument: new(allowS3)})
	require.NoError(t, err)
	require.NoError(t, ask("query"), "what is allowed is allowed at once")

	_, err = s.UpdateAccessKey(ctx, admin(), &api.UpdateAccessKeyRequest{UserName: new("eve"), AccessKeyId: k.AccessKey.AccessKeyId, Status: new(statusInactive)})
	require.NoError(t, err)
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		_, err := d.SigningKey(ctx, *k.AccessKey.AccessKeyId, "")
		return errors.Is(err, sigv4.ErrUnknownKey), fmt.Sprint(err)
	})
}

func TestADirectoryThatSeesNothingDecidesNothing(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	d := NewDirectory(kvstore.Open(js, Bucket), newSealer(t), nil)
	_, err := d.SigningKey(t.Context(), "AKIAAAAAAAAAAAAAAAAA", "")
	require.ErrorIs(t, err, ErrNotReady)
	err = d.Authorize(t.Context(), &aws.Authorization{Call: admin(), Operation: aws.Operation{Service: "s3", Name: "GetObject"}, Resources: []string{"*"}})
	requireCode(t, "ServiceUnavailable", err)
}

// A single server whose disk is full serves reads, but no writes.
func TestDirectory_StoreRejectsWrites(t *testing.T) {
	for name, markerExpired := range map[string]bool{"last write is stored": false, "last write has expired": true} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				srv, _, js := testkit.StartTestJetStream(t)
				ctx := t.Context()
				first := testkit.Must(newService(t, js).EnsureAdministrator(ctx))(t)
				subjects := "$KV." + Bucket + "."
				if markerExpired {
					stream := testkit.Must(js.Stream(ctx, kvstore.BucketStream(Bucket)))(t)
					cfg := stream.CachedInfo().Config
					cfg.AllowMsgTTL = true
					testkit.Must(js.UpdateStream(ctx, cfg))(t)
					testkit.Must(js.Publish(ctx, subjects+"gone", nil, jetstream.WithMsgTTL(time.Second)))(t)
					testkit.Eventually(t, time.Minute, func() (bool, string) {
						_, err := stream.GetLastMsgForSubject(ctx, subjects+"gone")
						return errors.Is(err, jetstream.ErrMsgNotFound), fmt.Sprint(err)
					})
				}
				require.NoError(t, srv.GlobalAccount().AddMapping(subjects+">", "nowhere.>"))
				_, err := kvstore.Open(js, Bucket).Barrier(ctx)
				require.Error(t, err)

				_, err = startDirectory(t, js).SigningKey(ctx, first.AccessKeyID, "")
				require.NoError(t, err)
			})
		})
	}
}

// TestTheDirectoryStaysReady has nothing but a leader's fence written for a while.
func TestTheDirectoryStaysReady(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		first, err := newService(t, js).EnsureAdministrator(t.Context())
		require.NoError(t, err)
		d := NewDirectory(kvstore.Open(js, Bucket), newSealer(t), nil)
		ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
		var loops sync.WaitGroup
		loops.Go(func() { assert.NoError(t, d.Run(ctx)) })
		time.Sleep(2 * time.Second)
		_, err = kvstore.Open(js, Bucket).Fence(t.Context(), AccountsLeaseKey, kvsync.Token{Generation: 7})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.NoError(t, d.Ready())
		_, err = d.SigningKey(t.Context(), first.AccessKeyID, "")
		require.NoError(t, err)
		cancel()
		loops.Wait()
	})
}

func TestPages(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	for i := range 5 {
		_, err := s.CreateGroup(ctx, admin(), &api.CreateGroupRequest{GroupName: new(fmt.Sprint("g", i))})
		require.NoError(t, err)
	}
	var got []string
	in := &api.ListGroupsRequest{MaxItems: new(int32(2))}
	for {
		out, err := s.ListGroups(ctx, admin(), in)
		require.NoError(t, err)
		for _, g := range out.Groups {
			got = append(got, *g.GroupName)
		}
		if !*out.IsTruncated {
			break
		}
		in.Marker = out.Marker
	}
	assert.Equal(t, []string{"g0", "g1", "g2", "g3", "g4"}, got)
	_, err := s.ListUsers(ctx, admin(), &api.ListUsersRequest{Marker: in.Marker})
	requireCode(t, "ValidationError", err)
}
