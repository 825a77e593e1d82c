package eks

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/internal/elblab"
)

const resourceVersion = "metadata.resourceVersion"

// untilDeleted returns the types of a watch's events up to the first deletion.
func (s space) untilDeleted(collection, version string) (types []string) {
	done := errors.New("deleted")
	require.ErrorIs(s, s.c.Kube.Watch(s.Context(), collection, version, func(e kube.Event) error {
		if e.Type != "BOOKMARK" {
			types = append(types, e.Type)
		}
		if e.Type == "DELETED" {
			return done
		}
		return nil
	}), done)
	return types
}

// lifecycle creates, patches, lists and watches an object, and deletes it with its collection.
func (s space) lifecycle(kind, fields string) {
	object := s.create(kind, "$NS, labels: {of: $NS}", fields)
	var stale kube.Map
	require.NoError(s, s.c.Kube.Get(s.Context(), object, &stale))
	selected := kube.Query(path.Dir(object), "labelSelector", "of="+s.ns)
	version := s.text(selected, resourceVersion)
	s.patch(object, "metadata: {annotations: {step: patched}}")
	assert.Equal(s, http.StatusConflict, kube.Code(s.c.Kube.Replace(s.Context(), object, stale, nil)))
	s.await(selected, "items[].metadata.annotations.step == ['patched']")
	require.NoError(s, s.c.Kube.Delete(s.Context(), selected))
	assert.Contains(s, s.untilDeleted(selected, version), "MODIFIED")
	s.gone(object)
}

func conformResources(s scenario) {
	const storage, network, admission = "storage.k8s.io/", "networking.k8s.io/", "admissionregistration.k8s.io/"
	idle := selecting("idle", "nodeSelector: {no: such}", "")
	job := "template: {" + podSpec("restartPolicy: Never", "") + "}"
	for _, r := range [][3]string{
		{"ConfigMap lifecycle", "ConfigMap", "data: {a: b}"},
		{"Secret patching", "Secret", "stringData: {a: b}"},
		{"ServiceAccount lifecycle test", "ServiceAccount", ""},
		{"PodTemplate lifecycle", "PodTemplate", job},
		{"Pods, delete a collection", "Pod", podSpec("nodeSelector: {no: such}", "")},
		{"Endpoint resource lifecycle", "Endpoints", ""},
		{"Service, deletes a collection of services", "Service", "spec: {ports: [{port: 80}]}"},
		{"Event, manage lifecycle of an Event", "Event", "involvedObject: {namespace: $NS}"},
		{"ResourceQuota, manage lifecycle of a ResourceQuota", "ResourceQuota", "spec: {hard: {secrets: 9}}"},
		{"LimitRange, list, patch and delete a LimitRange by collection", "LimitRange", "spec: {limits: [{type: Container}]}"},
		{"Replication Controller, lifecycle", "ReplicationController",
			"spec: {replicas: 0, template: {metadata: {labels: {a: b}}, " + podSpec("", "") + "}}"},
		{"PersistentVolumes(Claims), lifecycle", "PersistentVolumeClaim",
			"spec: {storageClassName: none, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"},
		{"ControllerRevision, resource lifecycle", "apps/ControllerRevision", "revision: 1, data: {a: b}"},
		{"DaemonSet, list and delete a collection of DaemonSets", "apps/DaemonSet", "spec: {" + idle + "}"},
		{"ReplicaSet, list and delete a collection of ReplicaSets", "apps/ReplicaSet", "spec: {" + idle + "}"},
		{"StatefulSet, list, patch and delete a collection of StatefulSets", "apps/StatefulSet", "spec: {" + idle + "}"},
		{"Jobs, manage lifecycle", "batch/Job", "spec: {suspend: true, " + job + "}"},
		{"CronJob API Operations", "batch/CronJob", "spec: {schedule: '@yearly', jobTemplate: {spec: {" + job + "}}}"},
		{"PodDisruptionBudget: list and delete collection", "policy/PodDisruptionBudget", "spec: {minAvailable: 1}"},
		{"lease API should be available", "coordination.k8s.io/Lease", "spec: {holderIdentity: a}"},
		{"EndpointSlice API", "discovery.k8s.io/EndpointSlice", "addressType: IPv4"},
		{"Ingress API", network + "Ingress", "spec: {defaultBackend: {service: {name: a, port: {number: 80}}}}"},
		{"IngressClass API", network + "IngressClass", "spec: {controller: example.test/none}"},
		{"RuntimeClass API", "node.k8s.io/RuntimeClass", "handler: runc"},
		{"Scheduler, Verify PriorityClass endpoints", "scheduling.k8s.io/PriorityClass", "value: 1"},
		{"StorageClass, lifecycle", storage + "StorageClass", "provisioner: example.test/none"},
		{"CSIDriver, lifecycle", storage + "CSIDriver", "spec: {}"},
		{"CSINode, lifecycle", storage + "CSINode", "spec: {}"},
		{"CSIStorageCapacity API", storage + "CSIStorageCapacity", "storageClassName: none"},
		{"VolumeAttachment, lifecycle", storage + "VolumeAttachment", "spec: {attacher: a, nodeName: b, source: {persistentVolumeName: c}}"},
		{"Priority and Fairness FlowSchema API", "flowcontrol.apiserver.k8s.io/FlowSchema",
			"spec: {priorityLevelConfiguration: {name: global-default}}"},
		{"Priority and Fairness PriorityLevelConfiguration API", "flowcontrol.apiserver.k8s.io/PriorityLevelConfiguration",
			"spec: {type: Limited, limited: {nominalConcurrencyShares: 1, limitResponse: {type: Reject}}}"},
		{"ValidatingAdmissionPolicy API", admission + "ValidatingAdmissionPolicy", namePolicy},
		{"ValidatingadmissionPolicyBinding API", admission + "ValidatingAdmissionPolicyBinding", "spec: {policyName: a, validationActions: [Deny]}"},
	} {
		s.shows(r[0], func(s space) { s.lifecycle(r[1], r[2]) })
	}
}

// conformStore has what depends on the store in the place of etcd.
func conformStore(s scenario) {
	watched := kube.Query(s.path("configmaps"), "labelSelector", "watched")
	before := s.text(watched, resourceVersion)
	object := s.create("ConfigMap", "one, labels: {watched: a}", "")
	s.patch(object, "data: {step: one}")
	between := s.text(object, resourceVersion)
	s.patch(object, "data: {step: two}")
	s.patch(object, "metadata: {labels: null}")
	s.shows("watch-configmaps-label-changed", func(s space) {
		assert.Equal(s, []string{"ADDED", "MODIFIED", "MODIFIED", "DELETED"}, s.untilDeleted(watched, before))
	})
	s.shows("watch-configmaps-from-resource-version", func(s space) {
		s.delete(object)
		one := kube.Query(s.path("configmaps"), "fieldSelector", "metadata.name=one")
		assert.Equal(s, []string{"MODIFIED", "MODIFIED", "DELETED"}, s.untilDeleted(one, between))
	})
	s.shows("API Chunking, server should return chunks of results for list calls", func(s space) {
		for _, name := range []string{"a", "b", "c", "d"} {
			s.create("Secret", name, "")
		}
		first := s.path("secrets?limit=2")
		next := s.text(first, "items[].metadata.name == ['a', 'b'] && metadata.continue")
		s.delete(s.path("secrets/c"))
		s.create("Secret", "bb", "")
		s.await(kube.Query(first, "continue", next), "items[].metadata.name == ['c', 'd'] && !(metadata.continue)")
	})
	s.finds("Confirm a server version", "/version", "major == '1' && minor == '34'")
	s.finds("Conformance tests minimum number of nodes.", "/api/v1/nodes", "length(items[?!(spec.taints)]) >= `2`")
	s.finds("Kubernetes Service", kube.Path("v1", "default", "services", "kubernetes"), "spec.ports[?name=='https' && port==`443`]")
	s.shows("RootCA ConfigMap test", func(s space) {
		ca := s.text(s.path("configmaps/kube-root-ca.crt"), `data."ca.crt"`)
		assert.Equal(s, *s.c.Info.CertificateAuthority.Data, base64.StdEncoding.EncodeToString([]byte(ca)))
	})
	s.shows("ServiceAccount, create and review token", func(s space) {
		var issued struct{ Status struct{ Token string } }
		var review json.RawMessage
		require.NoError(s, s.c.Kube.Create(s.Context(), s.path("serviceaccounts/default/token"), kube.Map{}, &issued))
		require.NoError(s, s.c.Kube.Create(s.Context(), "/apis/authentication.k8s.io/v1/tokenreviews",
			s.parse("spec: {token: "+issued.Status.Token+"}"), &review))
		assert.Contains(s, string(review), s.expand(`"username":"system:serviceaccount:$NS:default"`))
	})
}

func conformCustomResources(s scenario) {
	const widget = "example.test/Widget"
	definition := s.own(s.create("apiextensions.k8s.io/CustomResourceDefinition", "widgets.example.test", `spec: {group: example.test,
		scope: Namespaced, names: {plural: widgets, kind: Widget}, versions: [{name: v1, served: true, storage: true,
		selectableFields: [{jsonPath: .color}], schema: {openAPIV3Schema: {type: object,
		properties: {color: {type: string, default: teal, description: Its paint}}}}}]}`))
	s.shows("Custom Resource Definition, create", func(s space) { s.holds(definition, "Established") })
	s.finds("Custom Resource Definition, discovery", "/apis/apiextensions.k8s.io/v1", "resources[?name=='customresourcedefinitions']")
	s.shows("Custom Resource Definition, watch", func(s space) { s.lifecycle(widget, "") })
	s.finds("Custom Resource Definition, defaulting", s.create(widget, "plain", ""), "color == 'teal'")
	s.finds("custom-resource-definition-field-selectors-list-watch-register-informers",
		path.Dir(s.create(widget, "red", "color: red"))+"?fieldSelector=color%3Dred", "items[].color == ['red']")
	s.shows("Custom Resource OpenAPI Publish, with validation schema", func(s space) { s.reads("/openapi/v3/apis/example.test/v1", "Its paint") })
	for _, r := range [][5]string{
		{"Server side field validation, unknown fields CR fails validation", widget, "a", "size: 1", "unknown field"},
		{"Server side field validation, unknown metadata", widget, "a, size: 1", "", "unknown field"},
		{"Server side field validation, typed object", "ConfigMap", "a", "size: 1", "unknown field"},
		{"Server side field validation, typed unknown metadata", "ConfigMap", "a, size: 1", "", "unknown field"},
		{"ConfigMap, with empty-key", "ConfigMap", "a", "data: {'': a}", "Invalid value"},
		{"Secrets, with empty-key", "Secret", "a", "stringData: {'': a}", "Invalid value"},
		{"Sysctls, reject invalid sysctls", "Pod", "a", podSpec("securityContext: {sysctls: [{name: a-, value: b}]}", ""), "Invalid value"},
		{"Pod with the non-existing RuntimeClass is rejected.", "Pod", "a", podSpec("runtimeClassName: none", ""), "not found"},
	} {
		s.shows(r[0], func(s space) { s.refuses(r[1], r[2], r[3], r[4]) })
	}
}

const (
	newConfigMaps = "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]"
	ownNamespace  = "namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $NS}}"
	namePolicy    = "spec: {matchConstraints: {" + ownNamespace + ", resourceRules: " + newConfigMaps + `},
		validations: [{expression: "object.metadata.name != 'bad'"}]}`
)

func conformPolicies(s scenario) {
	pending := podSpec("nodeSelector: {no: such}", "")
	quota := s.create("ResourceQuota", "one", "spec: {hard: {pods: 1, secrets: 1, services: 1, count/replicasets.apps: 1}}")
	for _, r := range [][4]string{
		{"pod", "Pod", "pods", pending}, {"secret", "Secret", "secrets", ""}, {"service", "Service", "services", "spec: {ports: [{port: 80}]}"},
		{"replicaSet", "apps/ReplicaSet", "count/replicasets.apps", "spec: {replicas: 0, " + selecting("a", "", "") + "}"},
	} {
		s.shows("ResourceQuota, object count quota, "+r[0], func(s space) {
			unused := fmt.Sprintf("status.used.%q == '0'", r[2])
			s.await(quota, unused)
			first := s.create(r[1], "first", r[3])
			s.refuses(r[1], "second", r[3], "exceeded quota")
			s.delete(first)
			s.await(quota, unused)
		})
	}
	s.delete(quota)
	for name, kind := range map[string]string{"ConfigMap Volume, immutability": "ConfigMap", "Secrets Volume, immutability": "Secret"} {
		s.shows(name, func(s space) {
			assert.ErrorContains(s, s.c.Kube.Patch(s.Context(), s.create(kind, "fixed", "immutable: true"), s.parse("data: {a: YQ==}"), nil), "immutable")
		})
	}
	s.shows("ValidatingAdmissionPolicy", func(s space) {
		s.own(s.create("admissionregistration.k8s.io/ValidatingAdmissionPolicy", "$NS", namePolicy))
		s.own(s.create("admissionregistration.k8s.io/ValidatingAdmissionPolicyBinding", "$NS", "spec: {policyName: $NS, validationActions: [Deny]}"))
		s.refuses("ConfigMap", "bad", "", "denied request")
		s.create("ConfigMap", "good", "")
	})
	s.shows("LimitRange, resources", func(s space) {
		s.create("LimitRange", "small", "spec: {limits: [{type: Container, max: {cpu: 200m}}]}")
		s.refuses("Pod", "large", podSpec("nodeSelector: {no: such}", "resources: {limits: {cpu: 1}}"), "maximum cpu")
		s.await(s.create("Pod", "plain", pending), "spec.containers[0].resources.limits.cpu == '200m'")
	})
	pod, service := s.create("Pod", "last", podSpec("", "")), s.create("Service", "last", "spec: {ports: [{port: 80}]}")
	s.holds(pod, "Ready")
	s.delete("/api/v1/namespaces/" + s.ns)
	s.shows("namespace-deletion-removes-pods", func(s space) { s.gone(pod) })
	s.shows("namespace-deletion-removes-services", func(s space) { s.gone(service) })
}

// conformWebhooks has the API server call a pod.
func conformWebhooks(s scenario) {
	ca := elblab.Try(pki.New()).Must(s).CA
	pair := elblab.Try(ca.Issue(pki.Subject{Hosts: []string{"hook." + s.ns + ".svc"}, Lifetime: time.Hour})).Must(s)
	s.create("Secret", "tls", fmt.Sprintf("stringData: {tls.crt: %q, tls.key: %q}", pair.Certificate, pair.Key))
	s.create("Service", "hook", "spec: {selector: {app: hook}, ports: [{port: 443, targetPort: 8443}]}")
	pod := s.create("Pod", "hook, labels: {app: hook}", podSpec("volumes: [{name: tls, secret: {secretName: tls}}]",
		"args: [probe, webhook, /tls], volumeMounts: [{name: tls, mountPath: /tls}]"))
	hook := func(name, forLabel string) string {
		return fmt.Sprintf(`{name: %s.example.test, sideEffects: None, admissionReviewVersions: [v1], rules: %s, %s,
			objectSelector: {matchLabels: {%s: set}}, clientConfig: {caBundle: %s, service: {namespace: $NS, name: hook, path: /%[1]s}}},`,
			name, newConfigMaps, ownNamespace, forLabel, base64.StdEncoding.EncodeToString([]byte(ca.Certificate)))
	}
	const group = "admissionregistration.k8s.io/"
	s.own(s.create(group+"MutatingWebhookConfiguration", "$NS", "webhooks: ["+hook("first", "start")+hook("second", "first")+"]"))
	s.own(s.create(group+"ValidatingWebhookConfiguration", "$NS", "webhooks: ["+hook("deny", "bad")+"]"))
	s.shows("Admission webhook, deny create", func(s space) { s.refuses("ConfigMap", "a, labels: {bad: set}", "", "denied the request") })
	s.shows("Admission webhook, ordered mutation", func(s space) {
		s.await(s.create("ConfigMap", "b, labels: {start: set}", ""), "metadata.labels.second")
	})
	s.shows("Admission webhook, fail closed", func(s space) {
		s.delete(pod)
		s.refuses("ConfigMap", "c, labels: {start: set}", "", "failed calling webhook")
	})
}
