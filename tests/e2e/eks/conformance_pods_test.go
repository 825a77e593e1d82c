package eks

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/assert"
)

// inside is a behaviour that a shell command shows in a container. With a volume, the command runs where it is mounted.
type inside struct{ name, command, prints, volume string }

// showsInside runs all commands in one pod, since starting one is what takes the time. prints is a regular expression.
func (s scenario) showsInside(name, pod, container string, all []inside) string {
	var script, volumes, mounts strings.Builder
	for i, c := range all {
		if c.volume != "" {
			source, options, _ := strings.Cut(c.volume, ";")
			fmt.Fprintf(&volumes, "{name: v%d, %s},", i, source)
			fmt.Fprintf(&mounts, "{name: v%d, mountPath: /v%[1]d, %s},", i, options)
			fmt.Fprintf(&script, "cd /v%d; ", i)
		}
		fmt.Fprintf(&script, "echo %d: $(exec 2>&1; %s)\n", i, c.command)
	}
	path := s.create("Pod", name, podSpec("restartPolicy: Never, volumes: ["+volumes.String()+"], "+pod,
		running(script.String())+", volumeMounts: ["+mounts.String()+"], "+container))
	s.await(path, "status.phase == 'Succeeded'")
	var log []byte
	assert.NoError(s, s.c.Kube.Get(s.Context(), path+"/log", &log))
	for i, c := range all {
		s.shows(c.name, func(s space) { assert.Regexp(s, fmt.Sprintf("(?m)^%d: %s$", i, s.expand(c.prints)), string(log)) })
	}
	return path
}

const (
	someResources = "resources: {requests: {cpu: 10m, memory: 8Mi}, limits: {cpu: 2, memory: 64Mi}}"
	ownName       = "fieldRef: {fieldPath: metadata.name}"
)

func (s space) createData() {
	s.create("ConfigMap", "data", "data: {key: value}")
	s.create("Secret", "data", "stringData: {key: hidden}")
}

func resourceField(name string) string {
	divisor := "1Mi"
	if strings.HasSuffix(name, "cpu") {
		divisor = "1m"
	}
	return "resourceFieldRef: {containerName: main, resource: " + name + ", divisor: " + divisor + "}"
}

func conformVolumes(s scenario) {
	s.createData()
	const (
		plain, mapped       = "cat key; stat -Lc %a key", "cat a/b; stat -Lc %a a/b"
		items, privateItems = ", items: [{key: key, path: a/b}]}", ", items: [{key: key, path: a/b, mode: 256}]}"
		configMap, secret   = "configMap: {name: data", "secret: {secretName: data"
		private             = ", defaultMode: 256}"
	)
	projected := func(source string) string { return "projected: {sources: [{" + source + "}]" }
	downward := func(field string) string { return "downwardAPI: {items: [{path: key, " + field + "}]" }
	root := []inside{
		{"ConfigMap Volume, without mapping", plain, "value644", configMap + "}"},
		{"ConfigMap Volume, without mapping, volume mode set", plain, "value400", configMap + private},
		{"ConfigMap Volume, with mapping", mapped, "value644", configMap + items},
		{"ConfigMap Volume, with mapping, volume mode set", mapped, "value400", configMap + privateItems},
		{"Secrets Volume, default", plain, "hidden644", secret + "}"},
		{"Secrets Volume, volume mode 0400", plain, "hidden400", secret + private},
		{"Secrets Volume, mapping", mapped, "hidden644", secret + items},
		{"Secrets Volume, mapping, volume mode 0400", mapped, "hidden400", secret + privateItems},
		{"DownwardAPI volume, volume mode 0400", plain, "root400", downward(ownName) + private},
		{"DownwardAPI volume, file mode 0400", plain, "root400", downward(ownName+", mode: 256") + "}"},
		{"SubPath: Reading content from a configmap volume.", "cat b", "value", configMap + items + "; subPath: a"},
		{"SubPath: Reading content from a secret volume.", "cat b", "hidden", secret + items + "; subPath: a"},
		{"SubPath: Reading content from a projected volume.", "cat b", "value", projected(configMap+items) + "}; subPath: a"},
		{"Projected Volume, multiple projections", "cat key a/b", "hiddenvalue", projected("secret: {name: data}}, {"+configMap+items) + "}"},
		{"TokenRequestProjection should mount a projected volume with token using TokenRequest API.", "head -c 3 key", "eyJ",
			projected("serviceAccountToken: {path: key}") + "}"},
		{"EmptyDir, medium default, volume mode default", "stat -c %a .", "777", "emptyDir: {}"},
		{"EmptyDir, medium memory, volume mode default", "stat -fc %T .; stat -c %a .", "tmpfs 1?777", "emptyDir: {medium: Memory}"},
	}
	for _, p := range [][3]string{{"ConfigMap", configMap, "value"}, {"Secrets", "secret: {name: data", "hidden"}} {
		name := "Projected Volume, " + p[0]
		root = append(root, inside{name + ", volume mode default", plain, p[2] + "644", projected(p[1]+"}") + "}"},
			inside{name + ", volume mode 0400", plain, p[2] + "400", projected(p[1]+"}") + private},
			inside{name + ", mapped", mapped, p[2] + "644", projected(p[1]+items) + "}"},
			inside{name + ", mapped, volume mode 0400", mapped, p[2] + "400", projected(p[1]+privateItems) + "}"})
	}
	for _, d := range [][3]string{
		{"pod name", ownName, "root"}, {"CPU limits", resourceField("limits.cpu"), "2000"}, {"CPU request", resourceField("requests.cpu"), "10"},
		{"memory limits", resourceField("limits.memory"), "64"}, {"memory request", resourceField("requests.memory"), "8"},
	} {
		root = append(root, inside{"DownwardAPI volume, " + d[0], "cat key", d[2], downward(d[1]) + "}"},
			inside{"Projected Volume, DownwardAPI, " + d[0], "cat key", d[2], projected(downward(d[1])+"}") + "}"})
	}
	for _, mode := range []string{"644", "666", "777"} {
		write := "echo x >f; chmod " + mode + " f; cat f; stat -c %a f"
		root = append(root, inside{"EmptyDir, medium default, volume mode 0" + mode, write, "x " + mode, "emptyDir: {}"},
			inside{"EmptyDir, medium memory, volume mode 0" + mode, write, "x " + mode, "emptyDir: {medium: Memory}"})
	}
	s.showsInside("root", "", someResources, root)
	s.showsInside("user", "securityContext: {runAsUser: 1000, runAsGroup: 2002, fsGroup: 1001}", "", []inside{
		{"ConfigMap Volume, without mapping, non-root user", plain, "value644", configMap + "}"},
		{"ConfigMap Volume, with mapping, non-root user", mapped, "value644", configMap + items},
		{"Projected Volume, ConfigMap, non-root user", plain, "value644", projected(configMap+"}") + "}"},
		{"Secrets Volume, volume mode 0440, fsGroup 1001 and uid 1000", plain, "hidden440", secret + ", defaultMode: 288}"},
		{"EmptyDir, medium memory, volume mode 0644, non-root user", "echo x >key; " + plain, "x 644", "emptyDir: {medium: Memory}"},
		{"DownwardAPI volume, CPU limit, default node allocatable", "cat key", `[1-9]\d+`, downward(resourceField("limits.cpu")) + "}"},
		{"DownwardAPI volume, memory limit, default node allocatable", "cat key", `[1-9]\d+`, downward(resourceField("limits.memory")) + "}"},
		{"Security Context, test RunAsGroup at pod level", "id -u; id -g", "1000 2002", ""},
		{"Security Context, readOnlyRootFilesystem=false.", "cd /tmp; touch f; ls", "f", ""},
	})
}

func conformEnvironment(s scenario) {
	s.createData()
	env := "{name: A, value: one}, {name: B, value: '$(A)-two'}"
	for name, from := range map[string]string{
		"MAP": "configMapKeyRef: {name: data, key: key}", "SECRET": "secretKeyRef: {name: data, key: key}", "POD": ownName,
		"CPU": resourceField("limits.cpu"), "MEMORY": resourceField("requests.memory"), "ID": "fieldRef: {fieldPath: metadata.uid}",
		"IP": "fieldRef: {fieldPath: status.podIP}", "NODE": "fieldRef: {fieldPath: status.hostIP}", "NODES": "fieldRef: {fieldPath: status.hostIPs}",
	} {
		env += ", {name: " + name + ", valueFrom: {" + from + "}}"
	}
	const address = `10\.0\.\d+\.\d+`
	pod := s.showsInside("env", `hostAliases: [{ip: 192.0.2.1, hostnames: [alias]}], dnsConfig: {searches: [extra.test]},
		securityContext: {sysctls: [{name: kernel.shm_rmid_forced, value: '1'}]}`,
		someResources+", env: ["+env+`], envFrom: [{prefix: m_, configMapRef: {name: data}}, {secretRef: {name: data}}],
		securityContext: {runAsUser: 65534, runAsGroup: 7, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}`, []inside{
			{"ConfigMap, from environment field", "echo $MAP", "value", ""},
			{"ConfigMap, from environment variables", "echo $m_key", "value", ""},
			{"Secrets, pod environment field", "echo $SECRET", "hidden", ""},
			{"Secrets, pod environment from source", "echo $key", "hidden", ""},
			{"Environment variables, expansion", "echo $B", "one-two", ""},
			{"VolumeSubpathEnvExpansion, subpath expansion", "grep -c '/one /v' /proc/self/mountinfo", "1", "emptyDir: {}; subPathExpr: $(A)"},
			{"DownwardAPI, environment for name, namespace and ip", "echo $POD $IP", "env " + address, ""},
			{"DownwardAPI, environment for host ip", "echo $NODE", address, ""},
			{"DownwardAPI, environment for hostIPs", "echo $NODES", address, ""},
			{"DownwardAPI, environment for Pod UID", "echo $ID", "[0-9a-f-]{36}", ""},
			{"DownwardAPI, environment for CPU and memory limits and requests", "echo $CPU $MEMORY", "2000 8", ""},
			{"Pods, service environment variables", "echo $KUBERNETES_PORT", "tcp://.*:443", ""},
			{"Service Account Tokens Must AutoMount", "ls /var/run/secrets/kubernetes.io/serviceaccount", "ca.crt namespace token", ""},
			{"Kubelet, hostAliases", "grep -w alias /etc/hosts", "192.0.2.1 alias", ""},
			{"Kubelet, managed etc hosts", "head -1 /etc/hosts", "# Kubernetes-managed hosts file.", ""},
			{"Kubelet, pod with read only root file system", "cd /tmp; touch f", ".*Read-only file system", ""},
			{"DNS, custom dnsConfig", "grep search /etc/resolv.conf", "search $NS.svc.cluster.local .*extra.test", ""},
			{"Security Context, runAsUser=65534", "id -u", "65534", ""},
			{"Security Context, test RunAsGroup at container level", "id -g", "7", ""},
			{"Security Context, allowPrivilegeEscalation=false.", "grep NoNewPrivs /proc/self/status", "NoNewPrivs: 1", ""},
			{"Sysctl, test sysctls", "cat /proc/sys/kernel/shm_rmid_forced", "1", ""},
		})
	s.finds("Pods, assigned hostip", pod, "status.hostIP")
	s.finds("Pods, QOS", pod, "status.qosClass == 'Burstable'")
}

const (
	never     = "restartPolicy: Never, "
	ended     = "status.containerStatuses[0].state.terminated."
	restarted = "status.containerStatuses[0].restartCount > `0`"
)

func conformContainers(s scenario) {
	initially := func(script string) string {
		return "initContainers: [{name: init, image: '$IMAGE', " + running(script) + "}]"
	}
	const fromLogs, message = "terminationMessagePolicy: FallbackToLogsOnError, ", "Container Runtime, TerminationMessage"
	for i, p := range [][4]string{
		{"Containers, with arguments", never, "args: [sh, -c, exit 3]", ended + "exitCode == `3`"},
		{"Containers, with command and arguments", never, "command: [sh, -c], args: [exit 4]", ended + "exitCode == `4`"},
		{"Environment variables, command expansion", never, "env: [{name: A, value: '5'}], command: [sh, -c, exit $(A)]", ended + "exitCode == `5`"},
		{"Kubelet, failed pod, terminated reason", never, running("false"), ended + "reason == 'Error'"},
		{"Container Runtime, Restart Policy, Pod Phases", "restartPolicy: OnFailure", running("false"), restarted + " && status.phase == 'Running'"},
		{message + ", from file of succeeding container", never, fromLogs + running("printf bye >/dev/termination-log"), ended + "message == 'bye'"},
		{message + ", from container's log output of failing container", never, fromLogs + running("printf bye; false"), ended + "message == 'bye'"},
		{message + "Path, non-root user and non-default path", never + "securityContext: {runAsUser: 10000}",
			"terminationMessagePath: /dev/last, " + running("printf bye >/dev/last"), ended + "message == 'bye'"},
		{"init-container-starts-app-restartnever-pod", never + initially("true"), running("true"), "status.phase == 'Succeeded'"},
		{"init-container-fails-stops-app-restartnever-pod", never + initially("false"), "",
			"status.phase == 'Failed' && status.containerStatuses[0].state.waiting"},
		{"Service account tokens auto mount optionally", never + "automountServiceAccountToken: false", running("test ! -e /var/run/secrets"),
			"status.phase == 'Succeeded'"},
		{"Pods, ActiveDeadlineSeconds", "activeDeadlineSeconds: 2", "", "status.reason == 'DeadlineExceeded'"},
	} {
		s.shows(p[0], func(s space) { s.await(s.own(s.create("Pod", fmt.Sprint("pod-", i), podSpec(p[1], p[2]))), p[3]) })
	}
	s.createData()
	pod := s.create("Pod", "follower", podSpec(`volumes: [{name: a, configMap: {name: data}},
		{name: b, downwardAPI: {items: [{path: key, fieldRef: {fieldPath: metadata.labels}}]}}]`,
		"volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}], "+running("while sleep 1; do cat /?/key; echo; done")))
	s.shows("Kubelet, log output, default", func(s space) { s.reads(pod+"/log", "^value$") })
	s.patch(s.path("configmaps/data"), "data: {key: changed}")
	s.shows("Ephemeral Container Creation", func(s space) {
		s.patch(pod+"/ephemeralcontainers", "spec: {ephemeralContainers: [{name: debug, image: '$IMAGE', "+running("echo here")+"}]}")
		s.reads(pod+"/log?container=debug", "here")
	})
	s.patch(pod, "metadata: {labels: {step: two}}")
	s.shows("DownwardAPI volume, update label", func(s space) { s.reads(pod+"/log?container=main", `step="two"`) })
	s.shows("ConfigMap Volume, update", func(s space) { s.reads(pod+"/log?container=main", "changed") })
}

func conformProbes(s scenario) {
	probed := func(name, probe string) string {
		return s.create("Pod", name, podSpec("", probe+", periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 5}"))
	}
	server := probed("server", "livenessProbe: {httpGet: {port: 8080, path: /alive}")
	unready := probed("unready", "readinessProbe: {httpGet: {port: 8080, path: /fail}")
	byFile := probed("file", "livenessProbe: {exec: {command: [cat, /none]}")
	s.finds("Pod liveness probe, using http endpoint, restart", probed("http", "livenessProbe: {httpGet: {port: 8080, path: /fail}"), restarted)
	s.finds("Pod liveness probe, using local file, restart", byFile, restarted)
	s.shows("Pod liveness probe, using http endpoint, failure", func(s space) {
		s.reads(server+"/log", `(/alive.*\n){6}`)
		s.await(server, "!("+restarted+")")
	})
	s.shows("Pod readiness probe, failure", func(s space) {
		s.reads(unready+"/log", `(/fail.*\n){6}`)
		s.await(unready, "!(status.containerStatuses[0].ready || "+restarted+")")
	})
	address := s.text(server, "status.podIP")
	for kind, hook := range map[string]string{
		"exec": "{exec: {command: [probe, get, 'http://%s:8080/exec-%s']}}", "http": "{httpGet: {host: %s, port: 8080, path: /http-%s}}",
	} {
		pod := s.create("Pod", "hook-"+kind, podSpec("",
			"lifecycle: {postStart: "+fmt.Sprintf(hook, address, "start")+", preStop: "+fmt.Sprintf(hook, address, "stop")+"}"))
		s.shows("Pod Lifecycle, post start "+kind+" hook", func(s space) { s.reads(server+"/log", kind+"-start") })
		s.holds(pod, "Ready")
		s.delete(pod + "?gracePeriodSeconds=30")
		s.shows("Pod Lifecycle, prestop "+kind+" hook", func(s space) { s.reads(server+"/log", kind+"-stop") })
	}
}

func conformKubectl(s scenario) {
	for _, k := range [][3]string{
		{"Kubectl, version", "version", "Server Version: v1.34"},
		{"Kubectl, check version v1", "api-versions", "(?m)^v1$"},
		{"Kubectl, cluster info", "cluster-info", "control plane.* is running"},
		{"Kubectl, run pod", "run one --image $IMAGE; kubectl -n $NS wait pod/one --for condition=Ready --timeout 2m", "condition met"},
		{"Pods, remote command execution over websocket", "exec one -- probe get http://127.0.0.1:8080/called", "^one"},
		{"Kubectl, logs", "logs one --tail 1 --timestamps", `^\d{4}-\S+ /called`},
		{"Kubectl, describe pod or rc", "describe pod one", `Status: +Running`},
		{"Kubectl, label update", "label pod one color=red -o jsonpath={.metadata.labels.color}", "^red"},
		{"Kubectl, server-side dry-run Pod", "delete pod one --dry-run=server; kubectl -n $NS get pod one", "Running"},
	} {
		s.shows(k[0], func(s space) { assert.Regexp(s, k[2], s.kubectl(k[1])) })
	}
}
