package addons

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/addons/sidecar"
	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// addonLabel marks the objects of add-ons. Those without it are the user's, such as a metrics-server from a chart.
const addonLabel = "eks.amazonaws.com/addon"

// object is one that an add-on has, or every cluster if addon is "".
type object struct {
	addon                      string
	apiVersion, kind, resource string
	meta                       kube.Meta
	fields                     kube.Map
}

func (c *Controller) objects(identities []string) []object {
	metricsPorts := []kube.Map{{"name": "https", "protocol": "TCP", "port": sidecar.Port}}
	return []object{{
		"", "v1", "ConfigMap", "configmaps", kube.Meta{Namespace: "kube-system", Name: sidecar.SettingsName},
		kube.Map{"data": sidecar.Settings{Region: c.cluster.Region, Associations: strings.Join(identities, "\n")}},
	}, {
		"", "admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", "mutatingwebhookconfigurations",
		kube.Meta{Name: "pod-identity-webhook"}, kube.Map{"webhooks": []kube.Map{{
			"name": "iam-for-pods.amazonaws.com", "admissionReviewVersions": []string{"v1"}, "sideEffects": "None",
			// A creation that fails is tried again, but a pod without its identity would stay so.
			"failurePolicy": "Fail", "reinvocationPolicy": "IfNeeded",
			"clientConfig": kube.Map{"url": "https://" + sidecar.Address + sidecar.AdmitPath, "caBundle": []byte(c.cluster.CA)},
			"objectSelector": kube.Map{"matchExpressions": []kube.Map{
				{"key": "eks.amazonaws.com/skip-pod-identity-webhook", "operator": "DoesNotExist"},
			}},
			"rules": []map[string][]string{{"apiGroups": {""}, "apiVersions": {"v1"}, "operations": {"CREATE"}, "resources": {"pods"}}},
		}}},
	}, {
		Metrics, "v1", "Service", "services", kube.Meta{Namespace: "kube-system", Name: Metrics},
		kube.Map{"spec": kube.Map{"clusterIP": "None", "ports": metricsPorts}},
	}, { // Kubernetes 1.33 reads this, and later versions the EndpointSlice that mirrors it
		Metrics, "v1", "Endpoints", "endpoints", kube.Meta{Namespace: "kube-system", Name: Metrics},
		kube.Map{"subsets": []kube.Map{{"addresses": []kube.Map{{"ip": sidecar.MetricsIP}}, "ports": metricsPorts}}},
	}, {
		Metrics, "apiregistration.k8s.io/v1", "APIService", "apiservices", kube.Meta{Name: "v1beta1.metrics.k8s.io"},
		kube.Map{"spec": kube.Map{
			"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
			"service":  kube.Map{"namespace": "kube-system", "name": Metrics, "port": sidecar.Port},
			"caBundle": []byte(c.cluster.CA),
		}},
	}, {
		Metrics, "rbac.authorization.k8s.io/v1", "ClusterRole", "clusterroles",
		kube.Meta{Name: "system:aggregated-metrics-reader", Labels: map[string]string{"rbac.authorization.k8s.io/aggregate-to-view": "true"}},
		kube.Map{"rules": []map[string][]string{{"apiGroups": {"metrics.k8s.io"}, "resources": {"pods", "nodes"}, "verbs": {"get", "list"}}}},
	}, {
		Balancers, networking, "IngressClass", "ingressclasses", kube.Meta{Name: "alb"},
		kube.Map{"spec": kube.Map{"controller": ingressController}},
	}, {
		Storage, "storage.k8s.io/v1", "StorageClass", "storageclasses", kube.Meta{Name: "gp2"},
		kube.Map{"provisioner": "ebs.csi.aws.com", "parameters": kube.Map{"type": "gp2", "fsType": "ext4"},
			"volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true},
	}}
}

// faults are those of single add-ons, by name.
type faults map[string]error

func (f faults) Error() string { return errors.Join(f.Unwrap()...).Error() }

func (f faults) Unwrap() (all []error) {
	for _, addon := range slices.Sorted(maps.Keys(f)) {
		all = append(all, f[addon])
	}
	return all
}

// FaultOf returns the part of an error of Set that concerns an add-on, nil for none. Its kube.Code is 409 if an object
// of the user's is in the way.
func FaultOf(err error, addon string) error {
	if f, ok := errors.AsType[faults](err); ok {
		return f[addon]
	}
	return err
}

// install applies the wanted objects and deletes those of the other add-ons. One that is refused holds up no other.
func (c *Controller) install(ctx context.Context, w Wanted) error {
	refused := faults{}
	for _, o := range append(c.objects(w.Identities), policyObjects()...) {
		if refused[o.addon] != nil {
			continue
		}
		if err := c.place(ctx, o, o.addon == "" || slices.Contains(w.Addons, o.addon)); kube.Code(err)/100 == 4 {
			refused[o.addon] = err
		} else if err != nil {
			return err
		}
	}
	if err := c.placeDNSService(ctx, slices.Contains(w.Addons, DNS)); kube.Code(err)/100 == 4 {
		refused[DNS] = err
	} else if err != nil {
		return err
	}
	if len(refused) > 0 {
		return refused
	}
	return nil
}

func (c *Controller) place(ctx context.Context, o object, wanted bool) error {
	path := kube.Path(o.apiVersion, o.meta.Namespace, o.resource, o.meta.Name)
	var existing kube.Any
	if o.addon != "" {
		if err := kube.IgnoreNotFound(c.client.Get(ctx, path, &existing)); err != nil {
			return err
		}
		o.meta.Labels = merged(o.meta.Labels, map[string]string{addonLabel: o.addon})
	}
	switch ours := existing.Labels[addonLabel] != ""; {
	case wanted && existing.UID != "" && !ours:
		return &kube.Status{Code: http.StatusConflict,
			Message: "the add-on " + o.addon + " conflicts with the " + o.kind + " " + o.meta.Name + "; delete one of them"}
	case wanted:
		o.fields["apiVersion"], o.fields["kind"], o.fields["metadata"] = o.apiVersion, o.kind, o.meta
		return c.client.Apply(ctx, path, o.fields, nil)
	case ours:
		return c.client.Delete(ctx, path)
	}
	return nil
}
