package eks

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const balancerName = "status.loadBalancer.ingress[0].hostname"

// answersFrom waits until so many different pods have answered with a prefix.
func (s space) answersFrom(pods int, url, prefix string) {
	s.Helper()
	seen := map[string]bool{}
	machinelab.Await(s, func() (bool, string) {
		body, err := s.c.Get(url)
		if err == nil && strings.HasPrefix(body, prefix) {
			seen[body] = true
		}
		return len(seen) == pods, fmt.Sprint(url, ": ", seen, body, err)
	})
}

// testLoadBalancer leaves its balancer to the cluster's teardown.
func testLoadBalancer(t *testing.T, c *cluster) {
	s := space{t, c, "shop", appImage(t, c)}
	s.create("Namespace", s.ns, "")
	s.kubectl("apply -f - <<END\n" + webManifest(s.image, 2) + "END")
	service := s.path("services/web")
	host := s.text(service, balancerName)
	s.answersFrom(2, "http://"+host, "web-")
	if !testkit.IncludeFull(t, "LocalTrafficAndUDP") {
		return
	}
	s.patch(service, `spec: {externalTrafficPolicy: Local,
		ports: [{name: http, port: 80, targetPort: 8080}, {name: udp, port: 53, targetPort: 8080, protocol: UDP}]}`)
	pod := s.path("pods/" + s.text(s.path("pods"), "items[0].metadata.name"))
	machinelab.Await(t, func() (bool, string) {
		var log []byte
		_, err := c.Get("http://" + host + "/local")
		_ = c.Kube.Get(t.Context(), pod+"/log?tailLines=20", &log)
		return strings.Contains(string(log), "/local from 10.77."), fmt.Sprint("the client's address is lost: ", err, string(log))
	})
	machinelab.Await(t, func() (bool, string) {
		conn, answer := elblab.Try(c.Dial(t.Context(), "udp", host+":53")).Must(t), make([]byte, 4)
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		fmt.Fprintln(conn)
		_, err := conn.Read(answer)
		return string(answer) == "web-", fmt.Sprint("UDP: ", err)
	})
}

func testHelm(t *testing.T, c *cluster) {
	s := newSpace(t, c, "helm")
	c.AddAddon(t, "aws-load-balancer-controller")
	release := "hello " + elblab.Try(filepath.Abs("testdata/chart")).Must(t) + " -n helm --wait --set image=" + s.image
	assert.Contains(t, c.Shell(t, "helm install "+release), "STATUS: deployed")
	ingress := kube.Path("networking.k8s.io/v1", s.ns, "ingresses", "hello")
	host := s.text(ingress, balancerName)
	s.answersFrom(1, "http://"+host+"/hello/world", "first:hello-")
	_, err := c.Get("http://" + host + "/hellothere")
	assert.ErrorContains(t, err, "404")

	assert.Contains(t, c.Shell(t, "helm upgrade "+release+",greeting=second"), "REVISION: 2")
	s.answersFrom(1, "http://"+host+"/hello", "second:hello-")
	c.Shell(t, "helm uninstall hello -n helm")
	s.gone(ingress)
	assert.NotContains(t, elblab.Try(c.ELB.DescribeLoadBalancers(nil)).Must(t).String(), host)
}

// writesToS3 runs a pod of the service account app, whose role is named like the namespace and may write below a prefix.
func (s space) writesToS3(prefix string) {
	objects := s3.New(s.c.Node.Session(), &aws.Config{S3ForcePathStyle: new(true)})
	elblab.Try(objects.CreateBucket(&s3.CreateBucketInput{Bucket: &s.ns})).Must(s)
	elblab.Try(s.c.IAM.PutRolePolicy(&iam.PutRolePolicyInput{RoleName: &s.ns, PolicyName: &s.ns, PolicyDocument: new(s.expand(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::$NS/` + prefix + `/*",
		"Condition":{"Bool":{"aws:SecureTransport":"true"}}}}`))})).Must(s)
	pod := s.create("Pod", "writer", podSpec("serviceAccountName: app, restartPolicy: Never",
		running("until probe whoami; do sleep 1; done; probe put $NS/app/note; probe put $NS/other/note")))
	s.reads(pod+"/log", `^arn:aws:sts::\d+:assumed-role/$NS/.*\n200 OK\n403 Forbidden`)
	note := elblab.Try(objects.GetObject(&s3.GetObjectInput{Bucket: &s.ns, Key: new("app/note")})).Must(s).Body
	defer note.Close()
	assert.Equal(s, "writer", string(elblab.Try(io.ReadAll(note)).Must(s)))
}

func testIRSA(t *testing.T, c *cluster) {
	s, issuer := newSpace(t, c, "irsa"), c.Info.Identity.Oidc.Issuer
	provider := elblab.Try(c.IAM.CreateOpenIDConnectProvider(&iam.CreateOpenIDConnectProviderInput{
		Url: issuer, ClientIDList: []*string{new("sts.amazonaws.com")}})).Must(t).OpenIDConnectProviderArn
	trust := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",
		"Principal":{"Federated":%q},"Condition":{"StringEquals":{"%s:sub":"system:serviceaccount:irsa:app"}}}}`,
		*provider, strings.TrimPrefix(*issuer, "https://"))
	role := elblab.Try(c.IAM.CreateRole(&iam.CreateRoleInput{RoleName: &s.ns, AssumeRolePolicyDocument: &trust})).Must(t).Role
	for _, account := range []string{"app", "untrusted"} {
		s.create("ServiceAccount", account+", annotations: {eks.amazonaws.com/role-arn: '"+*role.Arn+"'}", "")
	}
	other := s.create("Pod", "other", podSpec("serviceAccountName: untrusted, restartPolicy: Never", running("probe whoami")))
	s.writesToS3("app")
	s.reads(other+"/log", "AccessDenied")
}

func testPodIdentity(t *testing.T, c *cluster) {
	s := newSpace(t, c, "pod-identity")
	c.AddAddon(t, "eks-pod-identity-agent")
	account := s.create("ServiceAccount", "app", "")
	association := elblab.Try(c.EKS.CreatePodIdentityAssociation(&eks.CreatePodIdentityAssociationInput{ClusterName: &c.Name,
		Namespace: &s.ns, ServiceAccount: new("app"), RoleArn: new(c.Role(t, s.ns, "pods.eks.amazonaws.com"))})).Must(t).Association
	s.await(kube.Path("v1", "kube-system", "configmaps", "eks-pod-identity"), "contains(data.associations, '$NS/app')")
	s.writesToS3("${aws:PrincipalTag/kubernetes-service-account}")

	exchange := func(spec string) string {
		var issued struct{ Status struct{ Token string } }
		assert.NoError(t, c.Kube.Create(t.Context(), account+"/token", s.parse("spec: {"+spec+"}"), &issued))
		return string(c.Node.Send("eks-auth", "POST", "/clusters/"+c.Name+"/assume-role-for-pod-identity", "application/json",
			`{"token":"`+issued.Status.Token+`"}`).Body)
	}
	const audience, bound = "audiences: [pods.eks.amazonaws.com],", "boundObjectRef: {apiVersion: v1, kind: Pod, name: writer}"
	assert.Contains(t, exchange(audience+bound), *association.AssociationId)
	assert.Contains(t, exchange(audience), "not a valid token of a pod")
	assert.Contains(t, exchange(bound), "not a valid token of a pod")
	elblab.Try(c.IAM.UpdateAssumeRolePolicy(&iam.UpdateAssumeRolePolicyInput{RoleName: &s.ns, PolicyDocument: new(`{"Version":"2012-10-17",
		"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"pods.eks.amazonaws.com"}}}`)})).Must(t)
	assert.Contains(t, exchange(audience+bound), "sts:TagSession")
	elblab.Try(c.EKS.DeletePodIdentityAssociation(&eks.DeletePodIdentityAssociationInput{
		ClusterName: &c.Name, AssociationId: association.AssociationId})).Must(t)
	assert.Contains(t, exchange(audience+bound), "no service account role association")
}

func testMetrics(t *testing.T, c *cluster) {
	s := newSpace(t, c, "metrics")
	c.AddAddon(t, "metrics-server")
	busy := s.create("apps/Deployment", "busy", "spec: {"+selecting("busy", "",
		"resources: {requests: {cpu: 1m}}, "+running("while sleep 0.1; do :; done"))+"}")
	s.await(kube.Path("metrics.k8s.io/v1beta1", s.ns, "pods"), "items[?containers[0].usage.cpu != '0n']")
	for what, want := range map[string]string{"pods": `busy-\S+ +[1-9]\d*m +\d+Mi`, "nodes": `ip-10-\S+ +\d+m +\d+% +[1-9]\d*Mi`} {
		machinelab.Await(t, func() (bool, string) { // a scrape of a busy node may time out
			got := s.kubectl("top " + what + " 2>&1 || true")
			return regexp.MustCompile(want).MatchString(got), got
		})
	}
	if testkit.IncludeFull(t, "PodAutoscaler") {
		s.create("autoscaling/HorizontalPodAutoscaler", "busy", `spec: {maxReplicas: 2, targetCPUUtilizationPercentage: 10,
			scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: busy}}`)
		s.await(busy, "status.readyReplicas == `2`")
	}
}
