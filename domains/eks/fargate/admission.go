package fargate

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
)

const (
	// Scheduler is the schedulerName of pods on Fargate.
	Scheduler = "fargate-scheduler"
	// ProfileLabel names a pod's profile. A pod that matches several can choose with it.
	ProfileLabel = "eks.amazonaws.com/fargate-profile"
	// Route is where a control plane serves Review. The profiles are in the URL, so the webhook keeps no state.
	Route = "POST " + routePrefix + "{profiles}"
	// WebhookName is that of the MutatingWebhookConfiguration.
	WebhookName = "0500-amazon-eks-fargate-mutation.amazonaws.com"

	routePrefix = "/fargate/"
	maxReview   = 8 << 20
)

// Selector matches pods. Its texts may have the wildcards * and ?.
type Selector struct {
	Namespace string            `json:"namespace"`
	Labels    map[string]string `json:"labels,omitzero"`
}

func like(pattern, text string) bool {
	flat := strings.NewReplacer("/", " ") // a wildcard also covers the slash in a label's key
	matched, _ := path.Match(flat.Replace(pattern), flat.Replace(text))
	return matched
}

func (s Selector) matches(pod kube.Meta) bool {
	for key, value := range s.Labels {
		has := func(k string) bool { return like(key, k) && like(value, pod.Labels[k]) }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(pod.Labels)), has) {
			return false
		}
	}
	return like(s.Namespace, pod.Namespace)
}

// Profiles are the selectors of a cluster's profiles, by name.
type Profiles map[string][]Selector

// Match returns a pod's profile, "" for none.
func (p Profiles) Match(pod kube.Meta) string {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if cmp.Or(pod.Labels[ProfileLabel], name) == name && slices.ContainsFunc(p[name], func(s Selector) bool { return s.matches(pod) }) {
			return name
		}
	}
	return ""
}

// URL is that of the webhook for these profiles, on a server at an address.
func (p Profiles) URL(address string) string {
	encoded, _ := json.Marshal(p) // strings always encode
	return "https://" + address + routePrefix + base64.RawURLEncoding.EncodeToString(encoded)
}

// Webhook is the configuration that sends new pods to a URL, whose server has a certificate of ca.
func Webhook(url, ca string) kube.Map {
	return kube.Map{
		"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration", "metadata": kube.Meta{Name: WebhookName},
		"webhooks": []kube.Map{{
			"name": WebhookName, "admissionReviewVersions": []string{"v1"}, "sideEffects": "None",
			"clientConfig": kube.Map{"url": url, "caBundle": []byte(ca)},
			"rules": []kube.Map{{
				"apiGroups": []string{""}, "apiVersions": []string{"v1"}, "resources": []string{"pods"}, "operations": []string{"CREATE"},
			}},
		}},
	}
}

// harmless are the capabilities that a container has by default, and the one that Fargate lets it add.
const harmless = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP " +
	"SETUID SYS_CHROOT SYS_PTRACE"

// Check refuses a pod that asks for a part of its node, which has the pod execution role.
func Check(p kube.Pod) error {
	reaches := p.Spec.HostNetwork || p.Spec.HostPID || p.Spec.HostIPC
	for _, v := range p.Spec.Volumes {
		reaches = reaches || v.HostPath.Path != "" && v.HostPath.Path != worker.CloudCAFile
	}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		reaches = reaches || c.SecurityContext.Privileged
		for _, port := range c.Ports {
			reaches = reaches || port.HostPort != 0
		}
		for _, added := range c.SecurityContext.Capabilities.Add {
			if !slices.Contains(strings.Fields(harmless), strings.TrimPrefix(strings.ToUpper(added), "CAP_")) {
				return fmt.Errorf("it must not add the capability %.32s", added)
			}
		}
	}
	if reaches {
		return errors.New("it must not be privileged or have hostNetwork, hostPID, hostIPC, a hostPort, or a hostPath " +
			"other than " + worker.CloudCAFile)
	}
	return nil
}

// Review answers the AdmissionReview of a pod.
func Review(r *http.Request) (kube.Map, error) {
	var profiles Profiles
	var review struct {
		Request struct {
			UID, Namespace string
			Object         kube.Pod
		}
	}
	encoded, err := base64.RawURLEncoding.DecodeString(r.PathValue("profiles"))
	err = cmp.Or(err, json.Unmarshal(encoded, &profiles), json.NewDecoder(io.LimitReader(r.Body, maxReview)).Decode(&review))
	if err != nil {
		return nil, &kube.Status{Code: http.StatusBadRequest, Message: "not an AdmissionReview of a pod: " + err.Error()}
	}
	pod, response := review.Request.Object, kube.Map{"uid": review.Request.UID, "allowed": true}
	pod.Namespace = review.Request.Namespace
	if profile := profiles.Match(pod.Meta); profile != "" && pod.Spec.NodeName == "" && !pod.OwnedBy("DaemonSet") {
		labels := map[string]string{}
		if len(profile) <= 63 && strings.TrimRight(profile, "-_") == profile { // other names are no label values
			labels[ProfileLabel] = profile
		}
		if err := Check(pod); err != nil {
			response["allowed"], response["status"] = false, kube.Map{"message": "Pod not supported on Fargate: " + err.Error()}
		}
		maps.Copy(labels, pod.Labels)
		response["patchType"] = "JSONPatch"
		response["patch"], err = json.Marshal([]kube.Map{
			{"op": "add", "path": "/spec/schedulerName", "value": Scheduler}, {"op": "add", "path": "/metadata/labels", "value": labels},
		})
	}
	return kube.Map{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}, err
}
