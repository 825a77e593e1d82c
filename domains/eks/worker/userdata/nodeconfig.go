package userdata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/foundation/bounds"
)

const (
	nodeConfigVersion = "node.eks.aws/v1alpha1"
	// maxPath leaves room for the longest key of a Kubernetes label.
	maxPath = 400
)

// nodeConfig is nodeadm's configuration object.
type nodeConfig struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Spec       struct {
		Kubelet struct {
			Config map[string]any `yaml:"config"`
			Flags  []string       `yaml:"flags"`
			Other  map[string]any `yaml:",inline"`
		} `yaml:"kubelet"`
		Other map[string]any `yaml:",inline"`
	} `yaml:"spec"`
}

// addNodeConfigs adds each YAML document of a part. As in nodeadm, later settings override earlier ones.
func (r *Result) addNodeConfigs(content []byte) error {
	documents := yaml.NewDecoder(bytes.NewReader(content))
	for {
		config, err := r.decodeNodeConfig(documents)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("invalid NodeConfig: %.300s", err)
		}
		if config == nil {
			continue
		}
		if err := r.addNodeConfig(config); err != nil {
			return err
		}
	}
}

// decodeNodeConfig returns the next document, which is nil if it is empty.
func (r *Result) decodeNodeConfig(documents *yaml.Decoder) (*nodeConfig, error) {
	var document yaml.Node
	if err := documents.Decode(&document); err != nil {
		return nil, err
	}
	if !r.countYAML(&document) {
		return nil, fmt.Errorf("it expands to more than %d bytes", maxExpanded)
	}
	if err := bounds.CheckYAML(&document); err != nil {
		return nil, err
	}
	var config *nodeConfig
	err := document.Decode(&config)
	return config, err
}

// countYAML adds the size of a node with its aliases expanded, and reports whether the total is within maxExpanded.
// The library limits only the number of expanded nodes, so aliases of one long string could grow to gigabytes.
func (r *Result) countYAML(node *yaml.Node) bool {
	r.yamlBytes += len(node.Value) + 1
	if r.yamlBytes > maxExpanded {
		return false
	}
	if node.Alias != nil {
		return r.countYAML(node.Alias)
	}
	for _, child := range node.Content {
		if !r.countYAML(child) {
			return false
		}
	}
	return true
}

func (r *Result) addNodeConfig(config *nodeConfig) error {
	if config.APIVersion != nodeConfigVersion || config.Kind != "NodeConfig" {
		return fmt.Errorf("a NodeConfig must have the apiVersion %s and the kind NodeConfig", nodeConfigVersion)
	}
	kubelet := config.Spec.Kubelet
	for _, object := range []map[string]any{kubelet.Config, kubelet.Other, config.Spec.Other} {
		if err := checkPaths(object, 0); err != nil {
			return err
		}
	}
	if _, err := json.Marshal(kubelet.Config); err != nil || !hasStringKeys(kubelet.Config) {
		return errors.New("spec.kubelet.config must have only strings as keys and finite numbers")
	}
	worker.MergeConfig(r.KubeletConfig, kubelet.Config)
	for _, flags := range kubelet.Flags {
		r.KubeletFlags = append(r.KubeletFlags, strings.Fields(flags)...)
	}
	settings := flatten("spec", config.Spec.Other)
	maps.Copy(settings, flatten("spec.kubelet", kubelet.Other))
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch value := settings[name]; {
		case strings.HasPrefix(name, "spec.cluster."): // a node always joins the cluster of its group
		case value == nil, value == false, value == "":
		case strings.HasPrefix(name, "spec.instance.localStorage."), name == "spec.kubelet.maxPodsExpression",
			name == "spec.featureGates.FastImagePull":
			r.Ignored = append(r.Ignored, name)
		default:
			return fmt.Errorf("the NodeConfig setting %.120s is not supported", name)
		}
	}
	return nil
}

// checkPaths rejects dotted paths that are longer than maxPath. prefix is the length of the object's own path.
func checkPaths(object map[string]any, prefix int) error {
	for key, value := range object {
		if prefix+len(key) > maxPath {
			return fmt.Errorf("the full name of the setting %.80q is longer than %d bytes", key, maxPath)
		}
		nested, _ := value.(map[string]any)
		if err := checkPaths(nested, prefix+len(key)+1); err != nil {
			return err
		}
	}
	return nil
}

// hasStringKeys reports whether all objects in a YAML value have only strings as keys. The checks of settings do not
// look into other objects, and json.Marshal accepts numbers as keys.
func hasStringKeys(value any) bool {
	var children []any
	switch v := value.(type) {
	case map[any]any:
		return false
	case map[string]any:
		children = slices.Collect(maps.Values(v))
	case []any:
		children = v
	}
	return !slices.ContainsFunc(children, func(child any) bool { return !hasStringKeys(child) })
}

// flatten returns the values in nested objects by their dotted paths. Its cost grows with the square of their length,
// which checkPaths bounds.
func flatten(prefix string, object map[string]any) map[string]any {
	values := map[string]any{}
	for key, value := range object {
		if nested, ok := value.(map[string]any); ok {
			maps.Copy(values, flatten(prefix+"."+key, nested))
		} else {
			values[prefix+"."+key] = value
		}
	}
	return values
}
