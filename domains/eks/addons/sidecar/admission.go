package sidecar

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
)

const (
	// SettingsName is that of the ConfigMap in kube-system whose data are Settings.
	SettingsName = "eks-pod-identity"
	// PodAudience is that of the tokens that pod identity exchanges for credentials.
	PodAudience = "pods.eks.amazonaws.com"

	annotation = "eks.amazonaws.com/"
	maxReview  = 8 << 20
	// The lifetime of a token in seconds, and the least that Kubernetes allows.
	tokenSeconds, minTokenSeconds = 86400, 600
)

// Settings decide what pods are given. Changing them gains no credentials: STS and eks-auth go by the cloud's records.
type Settings struct {
	Region string `json:"region"`
	// Associations has a line "namespace/name" for each service account with a pod identity.
	Associations string `json:"associations"`
}

type admission struct{ client *kube.Client }

func (a admission) review(r *http.Request) (kube.Map, error) {
	var review struct {
		Request struct {
			UID, Namespace string
			Object         kube.Pod
		}
	}
	if err := json.NewDecoder(io.LimitReader(r.Body, maxReview)).Decode(&review); err != nil {
		return nil, &kube.Status{Code: http.StatusBadRequest, Message: "not an AdmissionReview of a pod: " + err.Error()}
	}
	pod := review.Request.Object
	var account kube.Any
	var settings struct{ Data Settings }
	// Neither is cached: a chart creates a service account and its pods in the same moment.
	if name := pod.Spec.ServiceAccountName; name != "" {
		err := cmp.Or(
			kube.IgnoreNotFound(a.client.Get(r.Context(), kube.Path("v1", review.Request.Namespace, "serviceaccounts", name), &account)),
			kube.IgnoreNotFound(a.client.Get(r.Context(), kube.Path("v1", "kube-system", "configmaps", SettingsName), &settings)))
		if err != nil {
			return nil, err
		}
	}
	response := kube.Map{"uid": review.Request.UID, "allowed": true}
	if id := identityOf(pod, account.Meta, settings.Data); id != nil {
		patch, err := json.Marshal(id.patch(pod))
		if err != nil {
			return nil, err
		}
		response["patchType"], response["patch"] = "JSONPatch", patch
	}
	return kube.Map{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}, nil
}

// identity is a projected token and the variables that lead SDKs to it.
type identity struct {
	volume, dir, file, audience string
	seconds                     int64
	// env has sets of names and values. A container that has one name of a set gets none of it.
	env [][][2]string
}

// identityOf returns nil for a pod without one. Pod identity goes before IRSA, as on AWS.
func identityOf(pod kube.Pod, account kube.Meta, settings Settings) (id *identity) {
	switch role := account.Annotations[annotation+"role-arn"]; {
	case slices.Contains(strings.Fields(settings.Associations), account.Key()):
		id = &identity{volume: "eks-pod-identity-token", file: "eks-pod-identity-token", audience: PodAudience,
			dir: "/var/run/secrets/pods.eks.amazonaws.com/serviceaccount"}
		id.env = [][][2]string{{
			{"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://" + worker.PodIdentityAddress + "/v1/credentials"},
			{"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", id.dir + "/" + id.file},
		}}
	case role != "":
		id = &identity{volume: "aws-iam-token", file: "token", dir: "/var/run/secrets/eks.amazonaws.com/serviceaccount",
			audience: cmp.Or(account.Annotations[annotation+"audience"], "sts.amazonaws.com")}
		id.env = [][][2]string{{{"AWS_ROLE_ARN", role}, {"AWS_WEB_IDENTITY_TOKEN_FILE", id.dir + "/" + id.file}}}
	default:
		return nil
	}
	id.seconds = tokenSeconds
	for _, of := range []kube.Meta{account, pod.Meta} {
		if seconds, err := strconv.ParseInt(of.Annotations[annotation+"token-expiration"], 10, 32); err == nil {
			id.seconds = max(seconds, minTokenSeconds)
		}
	}
	id.env = append(id.env, [][2]string{{"AWS_ENDPOINT_URL", worker.CloudURL}})
	if account.Annotations[annotation+"sts-regional-endpoints"] != "false" {
		id.env = append(id.env, [][2]string{{"AWS_STS_REGIONAL_ENDPOINTS", "regional"}})
	}
	if settings.Region != "" {
		id.env = append(id.env, [][2]string{{"AWS_DEFAULT_REGION", settings.Region}, {"AWS_REGION", settings.Region}})
	}
	return id
}

// jsonPatch is one of RFC 6902.
type jsonPatch []kube.Map

// extend appends to a list that has so many elements. An empty one may be absent.
func (p *jsonPatch) extend(path string, has int, values ...kube.Map) {
	if has == 0 && len(values) > 0 {
		*p = append(*p, kube.Map{"op": "add", "path": path, "value": values})
		return
	}
	for _, value := range values {
		*p = append(*p, kube.Map{"op": "add", "path": path + "/-", "value": value})
	}
}

// patch adds only what the pod lacks, since the webhook is called again after others have added containers.
func (id *identity) patch(pod kube.Pod) jsonPatch {
	patch := jsonPatch{}
	if !slices.ContainsFunc(pod.Spec.Volumes, func(v kube.Volume) bool { return v.Name == id.volume }) {
		token := kube.Map{"audience": id.audience, "expirationSeconds": id.seconds, "path": id.file}
		patch.extend("/spec/volumes", len(pod.Spec.Volumes),
			kube.Map{"name": id.volume, "projected": kube.Map{"sources": []kube.Map{{"serviceAccountToken": token}}}})
	}
	skipped := strings.Fields(strings.ReplaceAll(pod.Annotations[annotation+"skip-containers"], ",", " "))
	for list, containers := range map[string][]kube.Container{
		"initContainers": pod.Spec.InitContainers, "containers": pod.Spec.Containers,
	} {
		for i, c := range containers {
			if !slices.Contains(skipped, c.Name) {
				id.patchContainer(&patch, fmt.Sprintf("/spec/%s/%d", list, i), c)
			}
		}
	}
	return patch
}

func (id *identity) patchContainer(patch *jsonPatch, path string, c kube.Container) {
	has := map[string]bool{}
	for _, variable := range c.Env {
		has[variable.Name] = true
	}
	var env []kube.Map
	for _, set := range id.env {
		if slices.ContainsFunc(set, func(v [2]string) bool { return has[v[0]] }) {
			continue
		}
		for _, v := range set {
			env = append(env, kube.Map{"name": v[0], "value": v[1]})
		}
	}
	patch.extend(path+"/env", len(c.Env), env...)
	for _, mount := range c.VolumeMounts {
		if mount.Name == id.volume || mount.MountPath == id.dir {
			return
		}
	}
	patch.extend(path+"/volumeMounts", len(c.VolumeMounts), kube.Map{"name": id.volume, "mountPath": id.dir, "readOnly": true})
}
