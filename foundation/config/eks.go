package config

import "errors"

// EKS is the section of Kubernetes clusters.
type EKS struct {
	// ControlPlanes is how many a new cluster gets; 0 leaves it to the size of the cloud.
	ControlPlanes int
}

func eksSettings() []setting {
	return []setting{{key: "eks.control_planes", def: "0", number: true, set: func(c *Config, v string) error {
		count, ok := map[string]int{"0": 0, "1": 1, "3": 3}[v]
		if c.EKS.ControlPlanes = count; !ok {
			return errors.New("want 1 or 3, or 0 to go by the number of nodes")
		}
		return nil
	}}}
}
