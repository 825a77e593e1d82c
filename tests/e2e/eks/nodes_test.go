package eks

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func mainNodes(s space) (a, b kube.Node) {
	nodes := elblab.Try(kube.List[kube.Node](s.Context(), s.c.Kube,
		kube.Query("/api/v1/nodes", "labelSelector", "eks.amazonaws.com/nodegroup=main"))).Must(s)
	require.Len(s, nodes, 2)
	return nodes[0], nodes[1]
}

func onNode(n kube.Node) string { return "nodeSelector: {kubernetes.io/hostname: " + n.Name + "}," }

// inNode runs a script in the machine of a node.
func (s space) inNode(n kube.Node, script string) string {
	s.Helper()
	return machinelab.Shell(s, s.c.Node, path.Base(n.Spec.ProviderID), script)
}

func testPodNetwork(t *testing.T, c *cluster) {
	s := newSpace(t, c, "pod-network")
	a, b := mainNodes(s)
	const fetch = "fetch() { until probe get $1; do sleep 1; done; }; "
	s.create("Service", "server", "spec: {selector: {app: server}, ports: [{port: 80, targetPort: 8080}]}")
	server := s.create("Pod", "server, labels: {app: server}", podSpec(onNode(a),
		"ports: [{containerPort: 8080, hostPort: 80}], "+running(fetch+"fetch http://server.$NS/itself & exec probe serve")))
	client := s.create("Pod", "client", podSpec(onNode(b), running(fetch+`fetch http://server/service
		fetch http://`+a.InternalIP()+`/host-port; fetch http://sts.us-east-1.amazonaws.com; exec probe serve`)))
	address := s.text(client, "status.podIP")
	s.reads(server+"/log", "^/service from "+address+":")
	s.reads(server+"/log", "^/host-port from "+address+":")
	s.reads(server+"/log", "^/itself from ")
	s.reads(client+"/log", "Missing")
	// nginx is given this name as its resolver.
	resolver := "nslookup -type=a server.$NS.svc.cluster.local. kube-dns.kube-system.svc.cluster.local"
	lookup := s.create("Pod", "lookup", podSpec("restartPolicy: OnFailure", running(resolver)))
	s.reads(lookup+"/log", "^Address: "+s.text(s.path("services/server"), "spec.clusterIP")+"$")
	beside := s.create("Pod", "beside", podSpec(onNode(a)+" restartPolicy: Never", running(fetch+"fetch http://"+worker.CloudAddress)))
	s.reads(beside+"/log", "Missing") // from the gateway, not from the pod with the host port
	s.inNode(a, "openssl s_client -verify_return_error -verify_hostname sts.us-east-1.amazonaws.com -CAfile "+
		worker.CloudCAFile+" -servername sts.us-east-1.amazonaws.com -connect "+worker.CloudAddress+":443")

	nics := elblab.Try(c.EC2.DescribeNetworkInterfaces(&ec2.DescribeNetworkInterfacesInput{
		Filters: elblab.Filter("addresses.private-ip-address", address),
	})).Must(t).NetworkInterfaces
	require.Len(t, nics, 1)
	assert.Equal(t, b.InternalIP(), *nics[0].PrivateIpAddress, "a pod has an address of its node's interface")
}

func testContainers(t *testing.T, c *cluster) {
	s := newSpace(t, c, "containers")
	a, _ := mainNodes(s)
	assert.Equal(t, "[4Gi 1940m 17]", s.text("/api/v1/nodes/"+a.Name, "status.[capacity.memory, allocatable.cpu, allocatable.pods]"))
	registry := c.Node.Account + ".dkr.ecr.us-east-1.amazonaws.com"
	pod := s.create("Pod", "kinds", fmt.Sprintf(`spec: {restartPolicy: Never, containers: [
		{name: greedy, image: '$IMAGE', resources: {limits: {memory: 32Mi}}, %s},
		{name: privileged, image: '%s/app:1', securityContext: {privileged: true}, %s}]}`, running("for i in 1 2 3 4 5 6; do sleep 1; dd if=/dev/zero of=/dev/null bs=99M count=1; done"),
		registry, running("mount -t tmpfs none /tmp && cat /proc/self/uid_map")))
	s.await(pod, "status.containerStatuses[?name=='greedy' && state.terminated.reason=='OOMKilled']")
	s.reads(pod+"/log?container=privileged", `^ *0 +1\d{9} +65536$`)
}

func testVolumes(t *testing.T, c *cluster) {
	s := newSpace(t, c, "volumes")
	a, b := mainNodes(s)
	c.AddAddon(t, "aws-ebs-csi-driver")
	const wanted = "spec: {storageClassName: gp2, resources: {requests: {storage: 500Mi}}, accessModes: [%s]}"
	const mounted = "securityContext: {runAsUser: 7, fsGroup: 8}, volumes: [{name: v, persistentVolumeClaim: {claimName: %s}}]"
	use := func(claim string, n kube.Node, script string) string {
		return s.create("Pod", claim, podSpec(onNode(n)+fmt.Sprintf(mounted, claim),
			"volumeMounts: [{name: v, mountPath: /v}], "+running(script+"; df -m /v; exec probe serve")))
	}
	claim := s.create("PersistentVolumeClaim", "data", fmt.Sprintf(wanted, "ReadWriteOnce"))
	pod := use("data", a, "echo kept >/v/file")
	s.create("PersistentVolumeClaim", "shared", fmt.Sprintf(wanted, "ReadWriteMany"))
	use("shared", a, "true")
	s.reads(s.path("events"), "only the access modes")
	s.reads(pod+"/log", `^\S+ +(9|10)\d\d `)

	s.patch(claim, "spec: {resources: {requests: {storage: 2Gi}}}")
	// Whether a mounted file system can grow depends on the host. Either way the claim must tell the truth.
	const pending = "conditions[?type=='FileSystemResizePending']"
	if s.text(claim, "status | (capacity.storage=='2Gi' || "+pending+") && capacity.storage") == "2Gi" {
		assert.Regexp(t, `\n\S+ +(19|20)\d\d `, s.kubectl("exec data -- df -m /v"))
	}
	s.delete(pod)
	s.reads(use("data", b, "cat /v/file")+"/log", `^kept\n.*\n\S+ +(19|20)\d\d `)
	s.await(claim, "status.capacity.storage=='2Gi' && !(status."+pending+")")
	s.await(s.path("events"), "!(items[?reason=='FailedMount' && count <= `5` && contains(message, '/run/volumes')])")

	volume := "/api/v1/persistentvolumes/" + s.text(claim, "spec.volumeName")
	pattern := filepath.Join(c.Node.Dir, "machines", "volumes", path.Base(path.Dir(s.text(volume, "spec.local.path")))+"*")
	require.NotEmpty(t, elblab.Try(filepath.Glob(pattern)).Must(t))
	s.delete(pod)
	s.delete(claim)
	s.gone(volume)
	machinelab.Await(t, func() (bool, string) {
		left := elblab.Try(filepath.Glob(pattern)).Must(t)
		return len(left) == 0, fmt.Sprint(left)
	})
}

// nodeFaults are long, and disturb the cluster.
func nodeFaults(t *testing.T) []part {
	if !testkit.IncludeFull(t, "NodeFaults") {
		return nil
	}
	return []part{
		{"NodeRole", testNodeRole}, {"NodeSecurityGroups", testPodSecurityGroups}, {"NodePrograms", testNodePrograms},
		{"NodeReboot", testNodeReboot},
	}
}

// testNodeRole takes the right to pull from the nodes' role, and gives it back.
func testNodeRole(t *testing.T, c *cluster) {
	s, role, name := newSpace(t, c, "node-role"), new(path.Base(c.NodeRole)), new("no-pulls")
	elblab.Try(c.IAM.PutRolePolicy(&iam.PutRolePolicyInput{RoleName: role, PolicyName: name, PolicyDocument: new(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"ecr:BatchGetImage","Resource":"*"}]}`)})).Must(t)
	s.create("Pod", "denied", podSpec("", "imagePullPolicy: Always"))
	s.reads(s.path("events"), "403 Forbidden")
	elblab.Try(c.IAM.DeleteRolePolicy(&iam.DeleteRolePolicyInput{RoleName: role, PolicyName: name})).Must(t)
	s.create("Pod", "missing", "spec: {containers: [{name: main, image: '$IMAGE-missing'}]}")
	s.reads(s.path("events"), "410 Gone")
	s.holds(s.create("Pod", "allowed", podSpec("", "imagePullPolicy: Always")), "Ready")
}

// testPodSecurityGroups leaves the cluster security group only the ports of Kubernetes itself for a while.
func testPodSecurityGroups(t *testing.T, c *cluster) {
	s, group := newSpace(t, c, "pod-groups"), c.Info.ResourcesVpcConfig.ClusterSecurityGroupId
	a, b := mainNodes(s)
	server := s.text(s.create("Pod", "server", podSpec(onNode(a), "")), "status.podIP")
	log := s.create("Pod", "client", podSpec(onNode(b),
		running("while sleep .5; do probe get http://"+server+":8080 2>/dev/null || echo blocked; done"))) + "/log?tailLines=1"
	s.reads(log, "server")
	itself := []*ec2.UserIdGroupPair{{GroupId: group}}
	all := []*ec2.IpPermission{{IpProtocol: new("-1"), UserIdGroupPairs: itself}}
	allow := func(rules ...*ec2.IpPermission) {
		elblab.Try(c.EC2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{GroupId: group, IpPermissions: rules})).Must(t)
	}
	for _, port := range []int64{443, 10250} {
		allow(&ec2.IpPermission{IpProtocol: new("tcp"), FromPort: &port, ToPort: &port, UserIdGroupPairs: itself})
	}
	elblab.Try(c.EC2.RevokeSecurityGroupIngress(&ec2.RevokeSecurityGroupIngressInput{GroupId: group, IpPermissions: all})).Must(t)
	s.reads(log, "blocked")
	allow(all...)
	s.reads(log, "server")
}

// testNodePrograms kills them on a node with many Services, whose rules kube-proxy must then load all at once.
func testNodePrograms(t *testing.T, c *cluster) {
	s := newSpace(t, c, "node-programs")
	a, _ := mainNodes(s)
	server := s.create("Pod", "server, labels: {app: server}", podSpec(onNode(a), ""))
	s.holds(server, "Ready")
	var ports []string
	for i := range 50 {
		ports = append(ports, fmt.Sprintf("{name: p%d, port: %[1]d, targetPort: 8080}", 80+i))
	}
	service := "spec: {selector: {app: server}, ports: [" + strings.Join(ports, ",") + "]}"
	for i := range 20 {
		s.create("Service", fmt.Sprint("before-", i), service)
	}
	assert.Len(t, strings.Fields(s.inNode(a, `for p in /proc/[0-9]*; do
		case $(cat $p/comm) in containerd|kubelet|kube-proxy) kill -9 ${p#/proc/}; echo $p;; esac; done`)), 3)
	s.create("Service", "after", service)
	client := s.create("Pod", "client", podSpec(onNode(a), running("until probe get http://after; do sleep 1; done; exec probe serve")))
	s.reads(client+"/log", "^server$")
	s.await(server, "status.containerStatuses[?ready && restartCount==`0`]")
}

// testNodeReboot ends the supervisor of a node that has a volume, which stays until the cluster is deleted. It needs
// the add-on that testVolumes has created.
func testNodeReboot(t *testing.T, c *cluster) {
	s := space{t, c, "default", appImage(t, c)}
	a, _ := mainNodes(s)
	pod := s.create("Pod", "boots", podSpec(onNode(a)+`volumes: [{name: v, ephemeral: {volumeClaimTemplate: {spec: {
		storageClassName: gp2, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]`,
		"imagePullPolicy: Always, volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /ro, readOnly: true}], "+
			running("echo boot >>/v/log; cat /ro/log; exec probe serve")))
	s.reads(pod+"/log", "^boot$")
	c.Node.Spinifex("machines", "exec", path.Base(a.Spec.ProviderID), "--", "/bin/sh", "-c", "kill 1") // it may not answer
	s.reads(pod+"/log", "^boot\nboot$")
}
