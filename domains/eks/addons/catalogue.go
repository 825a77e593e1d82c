package addons

import (
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/worker"
)

// The names of the add-ons.
const (
	CNI         = worker.AddonCNI
	KubeProxy   = worker.AddonProxy
	DNS         = worker.AddonDNS
	PodIdentity = worker.AddonPodIdentity
	Metrics     = "metrics-server"
	Storage     = "aws-ebs-csi-driver"
	Balancers   = "aws-load-balancer-controller"
)

// Addon is an entry of the catalogue.
type Addon struct {
	Name, Type, Owner, Publisher string
	// Default add-ons work in a new cluster without being created.
	Default bool
}

// Catalogue returns all add-ons by name.
func Catalogue() []Addon {
	return []Addon{
		{Storage, "storage", "aws", "eks", false},
		{Balancers, "networking", "aws", "eks", false},
		{DNS, "networking", "aws", "eks", true},
		{PodIdentity, "security", "aws", "eks", false},
		{KubeProxy, "networking", "aws", "eks", true},
		{Metrics, "observability", "community", "eks", false},
		{CNI, "networking", "aws", "eks", true},
	}
}

// Find looks an add-on up.
func Find(name string) (Addon, bool) {
	for _, a := range Catalogue() {
		if a.Name == name {
			return a, true
		}
	}
	return Addon{}, false
}

// Releases returns the versions for a Kubernetes version such as "1.34", the default first. kube-proxy comes with
// Kubernetes; the others are parts of this program, and do not claim the versions of their namesakes.
func (a Addon) Releases(kubernetes string) []string {
	if a.Name == KubeProxy {
		return []string{"v" + kubernetes + ".0-eksbuild.1"}
	}
	return []string{"v1.0.0-eksbuild.1"}
}

// Schema is the JSON schema of the configuration values. No add-on has any.
func (a Addon) Schema() string {
	return `{"$schema":"http://json-schema.org/draft-06/schema#","title":"` + a.Name +
		`","type":"object","additionalProperties":false,"properties":{}}`
}

// CheckConfiguration refuses JSON or YAML that does not fit the Schema.
func (a Addon) CheckConfiguration(text string) error {
	var content strings.Builder
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line, _, _ = strings.Cut(strings.TrimPrefix(line, "---"), "#")
		content.WriteString(strings.Join(strings.Fields(line), ""))
	}
	if content.Len() > 0 && content.String() != "{}" {
		return fmt.Errorf("the add-on %s has no configuration values in this cloud; leave them out or give {}", a.Name)
	}
	return nil
}
