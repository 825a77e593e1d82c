package kube

import (
	"fmt"
	"regexp"
	"strconv"
)

var quantityPattern = regexp.MustCompile(`^\+?([0-9.]+(?:[eE][-+]?[0-9]+)?)([a-zA-Z]*)$`)

// ParseQuantity reads a resource quantity that is not negative, such as 250m, 1.5Gi or 1e9.
func ParseQuantity(text string) (float64, error) {
	if parts := quantityPattern.FindStringSubmatch(text); parts != nil {
		unit, known := map[string]float64{
			"n": 1e-9, "u": 1e-6, "m": 1e-3, "": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
			"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50, "Ei": 1 << 60,
		}[parts[2]]
		if number, err := strconv.ParseFloat(parts[1], 64); known && err == nil {
			return number * unit, nil
		}
	}
	return 0, fmt.Errorf("invalid quantity %.40q: expected e.g. 250m or 2Gi", text)
}
