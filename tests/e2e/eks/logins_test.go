package eks

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials/stscreds"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/access"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// visitor creates a role and a client of it. Each call has a new session, so the API server has cached nothing.
func visitor(t *testing.T, c *cluster, role string) (arn *string, client *kube.Client) {
	trust := `{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + c.Node.Account + `"}}]}`
	arn = elblab.Try(c.IAM.CreateRole(&iam.CreateRoleInput{RoleName: &role, AssumeRolePolicyDocument: &trust})).Must(t).Role.Arn
	admin := c.Node.Session()
	return arn, c.Client(t, func(context.Context) (string, error) {
		keys := stscreds.NewCredentials(admin, *arn, func(p *stscreds.AssumeRoleProvider) { p.RoleSessionName = "ann" })
		return ekslab.Token(admin.Copy(aws.NewConfig().WithCredentials(keys)), c.Name)
	})
}

func whoAmI(t *testing.T, client *kube.Client) (access.User, error) {
	var review struct {
		Status struct{ UserInfo access.User }
	}
	err := client.Create(t.Context(), "/apis/authentication.k8s.io/v1/selfsubjectreviews", kube.Map{}, &review)
	return review.Status.UserInfo, err
}

func listRefused(t *testing.T, status int, client *kube.Client, namespace, resource string) {
	t.Helper()
	err := client.Get(t.Context(), kube.Path("v1", namespace, resource), nil)
	assert.Equal(t, status, kube.Code(err), "%s in %s: %v", resource, namespace, err)
}

func accessEntries(t *testing.T, c *cluster) {
	listRefused(t, http.StatusForbidden, c.Client(t, nil), "default", "pods")
	elsewhere := c.Client(t, func(context.Context) (string, error) { return ekslab.Token(c.Node.Session(), "another") })
	listRefused(t, http.StatusUnauthorized, elsewhere, "default", "pods")
	arn, viewer := visitor(t, c, "viewer")
	listRefused(t, http.StatusUnauthorized, viewer, "default", "pods")

	elblab.Try(c.EKS.CreateAccessEntry(&eks.CreateAccessEntryInput{
		ClusterName: &c.Name, PrincipalArn: arn, KubernetesGroups: []*string{new("viewers")},
	})).Must(t)
	user := elblab.Try(whoAmI(t, viewer)).Must(t)
	assert.Equal(t, "arn:aws:sts::"+c.Node.Account+":assumed-role/viewer/ann", user.Username)
	assert.Contains(t, user.Groups, "viewers")
	listRefused(t, http.StatusForbidden, viewer, "default", "pods")

	elblab.Try(c.EKS.AssociateAccessPolicy(&eks.AssociateAccessPolicyInput{
		ClusterName: &c.Name, PrincipalArn: arn, PolicyArn: new(access.PolicyPrefix + "AmazonEKSViewPolicy"),
		AccessScope: &eks.AccessScope{Type: new("namespace"), Namespaces: []*string{new("def*")}},
	})).Must(t)
	assert.NoError(t, viewer.Get(t.Context(), kube.Path("v1", "default", "pods"), nil))
	listRefused(t, http.StatusForbidden, viewer, "default", "secrets")
	listRefused(t, http.StatusForbidden, viewer, "kube-system", "pods")

	elblab.Try(c.IAM.DeleteRole(&iam.DeleteRoleInput{RoleName: new("viewer")})).Must(t)
	_, namesake := visitor(t, c, "viewer")
	listRefused(t, http.StatusUnauthorized, namesake, "default", "pods")
}

func awsAuth(t *testing.T, c *cluster) {
	arn, client := visitor(t, c, "legacy")
	require.NoError(t, c.Kube.Apply(t.Context(), kube.Path("v1", "kube-system", "configmaps", "aws-auth"), kube.Map{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": kube.Map{"name": "aws-auth"},
		"data": kube.Map{"mapRoles": "- {rolearn: '" + *arn + "', username: 'old:{{SessionName}}', groups: ['system:masters']}"},
	}, nil))
	assert.Equal(t, "old:ann", elblab.Try(whoAmI(t, client)).Must(t).Username)
	assert.NoError(t, client.Get(t.Context(), "/api/v1/nodes", nil))

	elblab.Try(c.EKS.CreateAccessEntry(&eks.CreateAccessEntryInput{ClusterName: &c.Name, PrincipalArn: arn})).Must(t)
	listRefused(t, http.StatusForbidden, client, "", "nodes") // the entry comes first
}

func issuerDocuments(t *testing.T, c *cluster) {
	issuer := *c.Info.Identity.Oidc.Issuer
	host, id := path.Base(path.Dir(path.Dir(issuer))), path.Base(issuer)
	machinelab.Await(t, func() (bool, string) { return len(c.Resolve(host)) > 0, host + " has no address" })
	get := func(document string) string {
		return c.Lab.Shell(t, fmt.Sprintf(`curl -sS --noproxy '*' --cacert "$AWS_CA_BUNDLE" --connect-to ::%s https://%s/id/%s`,
			path.Base(c.Node.Endpoint()), host, document))
	}
	assert.Contains(t, get(id+"/.well-known/openid-configuration"), `"jwks_uri":"`+issuer+`/keys"`)
	assert.JSONEq(t, c.Shell(t, "kubectl get --raw /openid/v1/jwks"), get(id+"/keys"))
	assert.Contains(t, get(fmt.Sprintf("%032d/keys", 0)), "404")
}
