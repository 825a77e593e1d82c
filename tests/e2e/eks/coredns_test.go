package eks

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/service/eks"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
)

// testUpstreamCoreDNS replaces the built-in name server as the manual says, and then brings it back.
func testUpstreamCoreDNS(t *testing.T, c *cluster) {
	s := newSpace(t, c, "coredns")
	a, _ := mainNodes(s)
	const service = "/api/v1/namespaces/kube-system/services/kube-dns"
	address := s.text(service, "spec.clusterIP")
	lookups := s.create("Pod", "client", podSpec("", running(`while sleep 1; do echo $(
		for name in upstream.test kube-dns.kube-system.svc.cluster.local `+a.Name+`; do
			nslookup -type=a $name. | sed -n 's/^Address: \([0-9.]*\)$/\1/p'
		done); done 2>/dev/null`))) + "/log?tailLines=1"
	builtIn := "^" + address + " " + a.InternalIP() + "$"
	upstream := "^192.0.2.7 " + builtIn[1:]
	s.reads(lookups, builtIn)

	image := pushImage(t, c, "coredns", map[string]string{"bin/coredns": c.Programs + "/coredns/coredns"})
	file := elblab.Try(filepath.Abs("testdata/coredns.yaml")).Must(t)
	manifest := fmt.Sprintf("sed 's|IMAGE|%s|; s|ADDRESS|%s|' %s | kubectl ", image, address, file)
	c.Shell(t, manifest+"apply -f -")
	s.reads(lookups, upstream)

	c.AddAddon(t, "coredns")
	elblab.Try(c.EKS.DeleteAddon(&eks.DeleteAddonInput{ClusterName: &c.Name, AddonName: new("coredns")})).Must(t)
	c.AwaitAddon(t, "coredns", ekslab.Gone)
	s.create("Service", "late", "spec: {selector: {app: late}, ports: [{port: 80}]}")
	ask := running("until nslookup -type=a late.$NS.svc.cluster.local.; do sleep 1; done; exec probe serve")
	late := s.create("Pod", "asks", podSpec("", ask))
	s.reads(late+"/log", "^Address: "+s.text(s.path("services/late"), "spec.clusterIP")+"$")
	s.reads(lookups, upstream)

	c.Shell(t, manifest+"delete -f -")
	c.AddAddon(t, "coredns")
	s.reads(lookups, builtIn)
}
