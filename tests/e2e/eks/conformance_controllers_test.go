package eks

import (
	"fmt"
	"net/http"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

const (
	settled     = "status.observedGeneration == metadata.generation && "
	rolledOut   = settled + "status.[replicas, updatedReplicas, readyReplicas] == spec.[replicas, replicas, replicas]"
	newTemplate = "template: {metadata: {labels: {step: two}}}"
	allNew      = "items && !(items[?metadata.labels.step != 'two'])"
	// onMain keeps pods off the nodes that other tests add and remove.
	onMain = "nodeSelector: {eks.amazonaws.com/nodegroup: main}"
)

func (s space) podsOf(app string) string { return s.path("pods?labelSelector=app%3D" + app) }

func conformDeployments(s scenario) {
	web := s.create("apps/Deployment", "web", "spec: {revisionHistoryLimit: 0, "+selecting("web", "", "")+"}")
	sets, pods := kube.Path("apps/v1", s.ns, "replicasets"), s.podsOf("web")
	s.shows("Replica Set, run basic image", func(s space) {
		name := s.text(pods, "items[0].metadata.name")
		s.reads(s.path("pods/"+name+":8080/proxy/"), "^"+name)
	})
	s.patch(web+"/scale", "spec: {replicas: 2}")
	s.finds("Deployment, completes the scaling of a Deployment subresource", web, "status.readyReplicas == `2`")
	s.shows("Deployment RollingUpdate", func(s space) {
		s.patch(web, "spec: {"+newTemplate+"}")
		s.await(web, rolledOut)
		s.await(pods, allNew)
	})
	s.finds("Deployment RevisionHistoryLimit", sets, allNew)
	budget := s.create("policy/PodDisruptionBudget", "web", "spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}")
	s.finds("PodDisruptionBudget: Status updates", budget, "status.currentHealthy == `2`")
	s.shows("PodDisruptionBudget: block an eviction until the PDB is updated to allow it", func(s space) {
		pod := kube.Meta{Namespace: s.ns, Name: s.text(pods, "items[0].metadata.name")}
		assert.Equal(s, http.StatusTooManyRequests, kube.Code(s.c.Kube.Evict(s.Context(), pod)))
		s.patch(budget, "spec: {minAvailable: 1}")
		s.await(budget, "status.disruptionsAllowed == `1`")
		assert.NoError(s, s.c.Kube.Evict(s.Context(), pod))
	})
	s.delete(web + "?propagationPolicy=Background")
	s.finds("Garbage Collector, delete deployment, propagation policy background", pods, "!items")

	stray := s.create("Pod", "stray, labels: {app: old}", podSpec("", ""))
	old := s.create("ReplicationController", "old", "spec: {template: {metadata: {labels: {app: old}}, "+podSpec("", "")+"}}")
	s.finds("Replication Controller, adopt matching pods", stray, "metadata.ownerReferences[0].name == 'old'")
	s.patch(stray, "metadata: {labels: null}")
	s.finds("Replication Controller, release pods", stray, "!(metadata.ownerReferences)")
	s.await(s.podsOf("old"), "items")
	s.delete(old + "?propagationPolicy=Orphan")
	s.finds("Garbage Collector, delete replication controller, propagation policy orphan", s.podsOf("old"),
		"items[?!(metadata.ownerReferences || metadata.deletionTimestamp)]")
}

func conformSets(s scenario) {
	daemons := s.create("apps/DaemonSet", "agent", "spec: {"+selecting("agent", onMain, "")+"}")
	s.finds("DaemonSet-Creation", daemons, "status.numberReady == `2`")
	s.patch(daemons, "spec: {"+newTemplate+"}")
	s.finds("DaemonSet-RollingUpdate", daemons, settled+"status.[updatedNumberScheduled, numberReady] == `[2, 2]`")
	s.patch(daemons, "spec: {template: {spec: {nodeSelector: {no: such}}}}")
	s.finds("DaemonSet-NodeSelection", s.podsOf("agent"), "!items")

	set, pods := s.create("apps/StatefulSet", "db", "spec: {replicas: 2, "+selecting("db", "", "")+"}"), s.podsOf("db")
	s.finds("StatefulSet, Scaling", pods, "items[].metadata.name == ['db-0', 'db-1'] && items[0].status.phase == 'Running'")
	s.patch(set, "spec: {updateStrategy: {rollingUpdate: {partition: 1}}, "+newTemplate+"}")
	s.await(set, settled+"status.[updatedReplicas, readyReplicas] == `[1, 2]`")
	s.finds("StatefulSet, Rolling Update with Partition", pods, "items[?metadata.labels.step].metadata.name == ['db-1']")
	s.patch(set, "spec: {updateStrategy: {rollingUpdate: {partition: 0}}}")
	s.finds("StatefulSet, Rolling Update", set, rolledOut)
	s.patch(set+"/scale", "spec: {replicas: 1}")
	s.finds("StatefulSet resource Replica scaling", pods, "items[].metadata.name == ['db-0']")
}

func conformJobs(s scenario) {
	const indexed = "completionMode: Indexed, completions: 2, parallelism: 2, "
	const index = "exit $JOB_COMPLETION_INDEX"
	for i, j := range [][4]string{
		{"Ensure Pods of an Indexed Job get a unique index.", indexed, "true", "status.completedIndexes == '0,1'"},
		{"Ensure that all indexes are executed for an indexed job with backoffLimitPerIndex despite some failing",
			indexed + "backoffLimitPerIndex: 0,", index, "status.[completedIndexes, failedIndexes] == ['0', '1']"},
		{"Ensure that job with successPolicy succeededIndexes rule succeeded even when some indexes remain pending",
			indexed + "successPolicy: {rules: [{succeededIndexes: '0'}]},", "(" + index + ") || exec probe serve", "status.conditions[?type=='Complete']"},
		{"Verify Pod Failure policy allows to fail job early on exit code.",
			"podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [7]}}]},", "exit 7",
			"status.conditions[?type=='Failed' && reason=='PodFailurePolicy']"},
	} {
		s.finds(j[0], s.create("batch/Job", fmt.Sprint("job-", i), "spec: {"+j[1]+" template: {"+podSpec(never, running(j[2]))+"}}"), j[3])
	}
}

func conformScheduler(s scenario) {
	unschedulable := func(why string) string {
		return "status.conditions[?reason=='Unschedulable' && contains(message, '" + why + "')]"
	}
	node := s.text("/api/v1/nodes?labelSelector=eks.amazonaws.com/nodegroup%3Dmain", "items[0].metadata.name")
	there, port := "nodeSelector: {kubernetes.io/hostname: "+node+"}", "ports: [{containerPort: 8080, hostPort: 18080}]"
	first := s.create("Pod", "first", podSpec(there, port))
	s.finds("Scheduler, node selector matching", first, "spec.nodeName == '"+node+"'")
	s.finds("Scheduler, node selector not matching", s.create("Pod", "lost", podSpec("nodeSelector: {no: such}", "")), unschedulable("selector"))
	s.finds("Scheduler, resource limits", s.create("Pod", "huge", podSpec("", "resources: {limits: {cpu: 99}}")), unschedulable("Insufficient cpu"))
	address := s.text(first, "status.hostIP")
	s.finds("Scheduling, HostPort and Protocol match, HostIPs different but one is default HostIP (0.0.0.0)",
		s.create("Pod", "second", podSpec(there, "ports: [{containerPort: 8080, hostPort: 18080, hostIP: "+address+"}]")), unschedulable("free ports"))
	s.create("Pod", "udp", podSpec(there, "ports: [{containerPort: 8080, hostPort: 18080, protocol: UDP}]"))
	s.showsInside("client", "", "", []inside{{"Scheduling, HostPort matching and HostIP and Protocol not-matching",
		fetching("http://"+address+":18080") + fetching("udp://"+address+":18080"), "first udp", ""}})
	s.shows("Scheduler, Basic Preemption", func(s space) {
		s.holds(s.create("Pod", "urgent", podSpec(there+", priorityClassName: system-cluster-critical", port)), "Ready")
		s.gone(first)
	})
}

// retrying repeats a command for a while, since Services and names take a moment to reach every node.
func retrying(command string) string {
	return "for i in $(seq 15); do " + command + " 2>/dev/null && break; sleep 1; done; "
}

func fetching(url string) string { return retrying("probe get " + url) }

func conformNetwork(s scenario) {
	const ports = `selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}, {name: other, port: 81, targetPort: 8080},
		{name: udp, port: 80, targetPort: 8080, protocol: UDP}]`
	s.create("Service", "pods", "spec: {clusterIP: None, "+ports+"}")
	s.create("Service", "alias", "spec: {type: ExternalName, externalName: web.$NS.svc.cluster.local}")
	sticky := s.create("Service", "sticky", "spec: {type: NodePort, sessionAffinity: ClientIP, "+ports+"}")
	web := s.create("Service", "web", "spec: {type: NodePort, "+ports+"}")
	s.await(s.create("apps/StatefulSet", "web", "spec: {replicas: 2, serviceName: pods, "+selecting("web", `affinity: {podAntiAffinity: {
		requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}`,
		"")+"}"), rolledOut)
	s.finds("Service, endpoints", s.path("endpoints/web"), "length(subsets[0].addresses) == `2`")
	s.shows("Proxy through apiserver to a Service", func(s space) { s.reads(web+":http/proxy/", "^web-") })
	each := func(scheme string) (script string) {
		for _, address := range s.await(s.podsOf("web"), "items[].status.podIP").([]any) {
			script += fetching(fmt.Sprint(scheme, address, ":8080"))
		}
		return script
	}
	nodePort := func(service string) string {
		return "http://" + s.text(s.podsOf("web"), "items[0].status.hostIP") + ":" + s.text(service, "spec.ports[0].nodePort")
	}
	backends := func(url string) string { return "for n in $(seq 24); do " + fetching(url) + "done | sort -u" }
	s.showsInside("client", "", "", []inside{
		{"Networking, intra pod http", each("http://"), "web-0 web-1", ""},
		{"Networking, intra pod udp", each("udp://"), "web-0 web-1", ""},
		{"DNS, cluster", "nslookup kubernetes.default.svc.cluster.local | grep -c $KUBERNETES_SERVICE_HOST$", "1", ""},
		{"DNS, PQDN for services", fetching("http://web.$NS") + fetching("http://web.$NS.svc"), "web-. web-.", ""},
		{"DNS, services", "nslookup -type=srv _http._tcp.web.$NS.svc.cluster.local", ".* 80 web.$NS.svc.cluster.local.*", ""},
		{"DNS, resolve the subdomain", fetching("http://web-1.pods:8080"), "web-1", ""},
		{"DNS, for ExternalName Services", fetching("http://alias"), "web-.", ""},
		{"Service, endpoints with multiple ports", fetching("http://web:81"), "web-.", ""},
		{"Service, should serve endpoints on same port and different protocols.", fetching("udp://web:80"), "web-.", ""},
		{"Service, NodePort Service", backends(nodePort(web)), "web-0 web-1", ""},
		{"Service, ClusterIP type, session affinity to None", backends("http://web"), "web-0 web-1", ""},
		{"Service, ClusterIP type, session affinity to ClientIP", backends("http://sticky"), "web-.", ""},
		{"Service, NodePort type, session affinity to ClientIP", backends(nodePort(sticky)), "web-.", ""},
	})
	s.showsInside("node", "hostNetwork: true", "", []inside{{"Networking, intra pod http, from node", each("http://"), "web-0 web-1", ""}})
}
