package conformance

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/aws/credentials/stscreds"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// sharedResources are a bucket and a repository whose policies name the same principals.
type sharedResources struct {
	t     *testing.T
	name  *string
	owner *session.Session
}

func (r sharedResources) grant(principals ...string) {
	statement := `{"Statement":[{"Effect":"Allow","Principal":{"AWS":["` + strings.Join(principals, `","`) + `"]},`
	_, err := s3.New(r.owner).PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: r.name,
		Policy: new(statement + `"Action":"s3:ListBucket","Resource":"arn:aws:s3:::` + *r.name + `"}]}`)})
	require.NoError(r.t, err)
	_, err = ecr.New(r.owner).SetRepositoryPolicy(&ecr.SetRepositoryPolicyInput{RepositoryName: r.name,
		PolicyText: new(statement + `"Action":"ecr:ListImages"}]}`)})
	require.NoError(r.t, err)
}

// assertShown checks the principals that clients see in both policies.
func (r sharedResources) assertShown(principals ...string) {
	r.t.Helper()
	want := `["` + strings.Join(principals, `","`) + `"]`
	bucket, err := s3.New(r.owner).GetBucketPolicy(&s3.GetBucketPolicyInput{Bucket: r.name})
	require.NoError(r.t, err)
	assert.Contains(r.t, *bucket.Policy, want)
	repository, err := ecr.New(r.owner).GetRepositoryPolicy(&ecr.GetRepositoryPolicyInput{RepositoryName: r.name})
	require.NoError(r.t, err)
	assert.Contains(r.t, *repository.PolicyText, want)
}

// awaitAccess waits until the gateway allows both resources to a caller, or denies both.
func (r sharedResources) awaitAccess(caller *credentials.Credentials, allowed bool) {
	r.t.Helper()
	want := "AccessDenied AccessDeniedException"
	if allowed {
		want = "<nil> <nil>"
	}
	as := &aws.Config{Credentials: caller}
	testkit.Eventually(r.t, cloud.StartTimeout, func() (bool, string) {
		_, bucketErr := s3.New(r.owner, as).ListObjects(&s3.ListObjectsInput{Bucket: r.name})
		_, repositoryErr := ecr.New(r.owner, as).ListImages(&ecr.ListImagesInput{RepositoryName: r.name})
		got := s3Code(bucketErr) + " " + s3Code(repositoryErr)
		return got == want, got
	})
}

// recreatedPrincipals checks that resource policies follow the unique ids of users and roles, not their names.
func recreatedPrincipals(t *testing.T, node *cloud.Node) {
	owner := node.Session().Copy(&aws.Config{S3ForcePathStyle: new(true)})
	r := sharedResources{t: t, name: new("principals"), owner: owner}
	check := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	check(s3.New(owner).CreateBucket(&s3.CreateBucketInput{Bucket: r.name}))
	check(ecr.New(owner).CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: r.name}))

	users := iam.New(owner)
	createUser := func(name string) *credentials.Credentials {
		check(users.CreateUser(&iam.CreateUserInput{UserName: &name}))
		key, err := users.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: &name})
		require.NoError(t, err)
		return credentials.NewStaticCredentials(*key.AccessKey.AccessKeyId, *key.AccessKey.SecretAccessKey, "")
	}
	createRole := func(name string) (id string, caller *credentials.Credentials) {
		trust := `{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + node.Account + `"}}}`
		created, err := users.CreateRole(&iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: &trust})
		require.NoError(t, err)
		nameSession := func(p *stscreds.AssumeRoleProvider) { p.RoleSessionName = "job" }
		return *created.Role.RoleId, stscreds.NewCredentials(owner, *created.Role.Arn, nameSession)
	}
	prefix := "arn:aws:iam::" + node.Account + ":"
	named := []string{
		prefix + "user/ann", prefix + "user/bob", prefix + "role/app",
		"arn:aws:sts::" + node.Account + ":assumed-role/batch/job", prefix + "user/later",
	}
	ann := createUser("ann")
	bob, err := users.CreateUser(&iam.CreateUserInput{UserName: new("bob")})
	require.NoError(t, err)
	appID, app := createRole("app")
	batchID, batch := createRole("batch")
	r.grant(named...)
	r.assertShown(named...)
	for _, caller := range []*credentials.Credentials{ann, app, batch, createUser("later")} {
		r.awaitAccess(caller, true)
	}

	check(users.UpdateUser(&iam.UpdateUserInput{UserName: new("ann"), NewUserName: new("anne")}))
	check(users.DeleteUser(&iam.DeleteUserInput{UserName: new("bob")}))
	check(users.DeleteRole(&iam.DeleteRoleInput{RoleName: new("app")}))
	check(users.DeleteRole(&iam.DeleteRoleInput{RoleName: new("batch")}))
	_, app = createRole("app")
	_, batch = createRole("batch")
	namesakes := []*credentials.Credentials{createUser("ann"), createUser("bob"), app, batch}
	for _, caller := range namesakes {
		r.awaitAccess(caller, false)
	}
	r.awaitAccess(ann, true)
	r.assertShown(prefix+"user/anne", *bob.User.UserId, appID, batchID+":job", prefix+"user/later")

	r.grant(named...)
	for _, caller := range namesakes {
		r.awaitAccess(caller, true)
	}
	r.awaitAccess(ann, false)
}
