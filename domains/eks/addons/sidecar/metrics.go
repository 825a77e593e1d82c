package sidecar

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

const (
	metricsVersion = "metrics.k8s.io/v1beta1"
	// window is the interval over which kubelets average CPU use.
	window = 10 * time.Second
	// scrapeLife is how long a kubelet's summary is reused, and how long it may take.
	scrapeLife    = 5 * time.Second
	scrapesAtOnce = 32
)

// metrics asks kubelets only when it is asked, so an idle cluster pays nothing.
type metrics struct {
	client *kube.Client
	log    *slog.Logger

	mu      sync.Mutex
	scrapes map[string]scrape // by node
}

type scrape struct {
	began  time.Time
	result func() summary
}

// summary is what a kubelet serves at /stats/summary.
type summary struct {
	Node usage
	Pods []struct {
		PodRef     kube.Meta
		Containers []usage
	}
}

type usage struct {
	Name string
	CPU  struct {
		Time           time.Time
		UsageNanoCores *uint64
	}
	Memory struct{ WorkingSetBytes *uint64 }
}

func (u usage) unknown() bool { return u.CPU.UsageNanoCores == nil || u.Memory.WorkingSetBytes == nil }

func (u usage) quantities() kube.Map {
	return kube.Map{"cpu": fmt.Sprintf("%dn", *u.CPU.UsageNanoCores), "memory": fmt.Sprintf("%dKi", *u.Memory.WorkingSetBytes>>10)}
}

func discovery(*http.Request) (kube.Map, error) {
	verbs := []string{"get", "list"}
	return kube.Map{"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": metricsVersion, "resources": []kube.Map{
		{"name": "nodes", "singularName": "", "namespaced": false, "kind": "NodeMetrics", "verbs": verbs},
		{"name": "pods", "singularName": "", "namespaced": true, "kind": "PodMetrics", "verbs": verbs},
	}}, nil
}

// summaries returns one for each node, empty for a node that does not respond.
func (m *metrics) summaries(ctx context.Context, nodes []string) []summary {
	m.mu.Lock()
	maps.DeleteFunc(m.scrapes, func(_ string, s scrape) bool { return time.Since(s.began) > scrapeLife })
	m.mu.Unlock()
	all := make([]summary, len(nodes))
	var group errgroup.Group
	group.SetLimit(scrapesAtOnce)
	for i, node := range nodes {
		group.Go(func() error {
			if ctx.Err() == nil {
				all[i] = m.scrapeOf(context.WithoutCancel(ctx), node).result()
			}
			return nil
		})
	}
	_ = group.Wait() // none fails
	return all
}

// scrapeOf lets requests share a scrape.
func (m *metrics) scrapeOf(ctx context.Context, node string) scrape {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.scrapes[node]; !ok {
		m.scrapes[node] = scrape{time.Now(), sync.OnceValue(func() (s summary) {
			ctx, cancel := context.WithTimeout(ctx, scrapeLife)
			defer cancel()
			path := kube.Path("v1", "", "nodes", node, "proxy", "stats", "summary")
			if err := m.client.Get(ctx, kube.Query(path, "only_cpu_and_memory", "true"), &s); err != nil {
				m.log.Warn("cannot get metrics from node", "node", node, "error", err)
			}
			return s
		})}
	}
	return m.scrapes[node]
}

// selected returns the nodes or pods that a request is about. The API server evaluates its selectors.
func selected[T any](r *http.Request, client *kube.Client, resource string) ([]T, error) {
	query := r.URL.Query()
	if watch, _ := strconv.ParseBool(query.Get("watch")); watch {
		return nil, &kube.Status{Code: http.StatusMethodNotAllowed, Message: "metrics cannot be watched"}
	}
	if name := r.PathValue("name"); name != "" {
		one := make([]T, 1)
		return one, client.Get(r.Context(), kube.Path("v1", r.PathValue("namespace"), resource, name), &one[0])
	}
	path := kube.Path("v1", r.PathValue("namespace"), resource)
	for _, selector := range []string{"labelSelector", "fieldSelector"} {
		path = kube.Query(path, selector, query.Get(selector))
	}
	return kube.List[T](r.Context(), client, path)
}

func (m *metrics) nodes(r *http.Request) (kube.Map, error) {
	nodes, err := selected[kube.Any](r, m.client, "nodes")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	items := []kube.Map{}
	for i, s := range m.summaries(r.Context(), names) {
		if !s.Node.unknown() {
			items = append(items, sample(nodes[i].Meta, s.Node.CPU.Time, "usage", s.Node.quantities()))
		}
	}
	return respond(r, "NodeMetrics", items)
}

func (m *metrics) pods(r *http.Request) (kube.Map, error) {
	pods, err := selected[kube.Pod](r, m.client, "pods")
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(pods, func(p kube.Pod) bool { return p.Status.Phase != "Running" })
	var nodes []string
	for _, p := range pods {
		nodes = append(nodes, p.Spec.NodeName)
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	reported := map[[2]string][]usage{} // by node and pod: a node speaks only for its own
	for i, s := range m.summaries(r.Context(), nodes) {
		for _, p := range s.Pods {
			reported[[2]string{nodes[i], p.PodRef.UID}] = p.Containers
		}
	}
	items := []kube.Map{}
	for _, p := range pods {
		all := reported[[2]string{p.Spec.NodeName, p.UID}]
		if len(all) == 0 || slices.ContainsFunc(all, usage.unknown) {
			continue // an autoscaler would take a part for the whole
		}
		var containers []kube.Map
		for _, c := range all {
			containers = append(containers, kube.Map{"name": c.Name, "usage": c.quantities()})
		}
		items = append(items, sample(p.Meta, all[0].CPU.Time, "containers", containers))
	}
	return respond(r, "PodMetrics", items)
}

func sample(of kube.Meta, at time.Time, field string, value any) kube.Map {
	return kube.Map{"metadata": kube.Meta{Name: of.Name, Namespace: of.Namespace, Labels: of.Labels, CreationTimestamp: at},
		"timestamp": at, "window": window.String(), field: value}
}

func respond(r *http.Request, kind string, items []kube.Map) (kube.Map, error) {
	switch name := r.PathValue("name"); {
	case name == "":
		return kube.Map{"apiVersion": metricsVersion, "kind": kind + "List", "metadata": kube.Map{}, "items": items}, nil
	case len(items) == 0:
		return nil,
			&kube.Status{Code: http.StatusNotFound, Message: fmt.Sprintf("no metrics are available for %q yet", name)}
	}
	items[0]["apiVersion"], items[0]["kind"] = metricsVersion, kind
	return items[0], nil
}
