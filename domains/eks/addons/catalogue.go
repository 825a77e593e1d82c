package addons

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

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

var releasePattern = regexp.MustCompile(`^v\d{1,3}\.\d{1,3}\.\d{1,3}-eksbuild\.\d{1,3}$`)

// ValidRelease reports whether a version has the form of AWS's. Any such version is accepted and only recorded, so that
// templates which pin one work unchanged.
func ValidRelease(version string) bool { return releasePattern.MatchString(version) }

const policyKey = "enableNetworkPolicy"

// Schema is the JSON schema of the configuration values.
func (a Addon) Schema() string {
	properties := ""
	if a.Name == CNI {
		properties = `"` + policyKey + `":{"type":"string","format":"boolean"}`
	}
	return `{"$schema":"http://json-schema.org/draft-06/schema#","title":"` + a.Name +
		`","type":"object","additionalProperties":false,"properties":{` + properties + `}}`
}

// Configuration has the configuration values of an add-on.
type Configuration struct{ NetworkPolicy bool }

// ParseConfiguration reads JSON or YAML, and refuses what does not fit the Schema.
func (a Addon) ParseConfiguration(text string) (c Configuration, err error) {
	var values map[string]any
	if json.Unmarshal([]byte(text), &values) != nil && yaml.Unmarshal([]byte(text), &values) != nil {
		return c, errors.New("it must be an object in JSON or YAML")
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch value := values[key]; {
		case a.Name != CNI:
			return c, fmt.Errorf("the add-on %s has no configuration values in this cloud; omit them or specify {}",
				a.Name)
		case key != policyKey:
			return c, fmt.Errorf("the add-on %s does not support %.80q in this cloud, only %s", a.Name, key, policyKey)
		case value != "true" && value != "false":
			return c, fmt.Errorf(`%s must be the string "true" or "false", with the quotes`, policyKey)
		default:
			c.NetworkPolicy = value == "true"
		}
	}
	return c, nil
}
