package bounds

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

const (
	maxDepth = 200
	// maxCost bounds the work of decoding, in comparisons of keys. It allows one mapping of about 4,000 keys.
	maxCost  = 20_000_000
	nodeCost = 20
	// maxTextBytes bounds the text of a document with its aliases expanded.
	maxTextBytes = 8 << 20
)

// UnmarshalYAML is yaml.Unmarshal for a user's document.
func UnmarshalYAML(text []byte, into any) error {
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil || root.IsZero() {
		return err
	}
	if err := CheckYAML(&root); err != nil {
		return err
	}
	return root.Decode(into)
}

// CheckYAML rejects what is too expensive to decode. The decoder compares all pairs of a mapping's keys, again for each
// alias of it, and keeps a message for each equal pair. It does not limit how often aliases repeat a long text.
func CheckYAML(root *yaml.Node) error { return checkNode(root, 0, new(0), new(0)) }

func checkNode(node *yaml.Node, depth int, cost, textBytes *int) error {
	*textBytes += len(node.Value)
	if *textBytes > maxTextBytes {
		return fmt.Errorf("its aliases expand to more than %d MiB", maxTextBytes>>20)
	}
	*cost += nodeCost
	if node.Kind == yaml.MappingNode {
		keys := map[string]bool{}
		for i := 0; i < len(node.Content); i += 2 {
			key := node.Content[i].Value
			if keys[key] {
				return fmt.Errorf("line %d: the key %q is repeated", node.Content[i].Line, key)
			}
			keys[key] = true
		}
		*cost += len(keys) * len(keys)
	}
	if *cost > maxCost || depth > maxDepth {
		return errors.New("the document has too many keys, aliases or levels")
	}
	if node.Alias != nil {
		return checkNode(node.Alias, depth+1, cost, textBytes)
	}
	for _, child := range node.Content {
		if err := checkNode(child, depth+1, cost, textBytes); err != nil {
			return err
		}
	}
	return nil
}
