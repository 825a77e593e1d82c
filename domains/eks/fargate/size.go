package fargate

import (
	"errors"
	"math"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	gib = 1 << 30
	// overhead is the memory of a node's own programs.
	overhead = 256 << 20
)

// sizes are AWS's: processors, and the least, the most and the steps of memory in GiB.
var sizes = []struct{ cpu, least, most, step float64 }{
	{0.25, 0.5, 0.5, 0.5}, {0.25, 1, 2, 1}, {0.5, 1, 4, 1}, {1, 2, 8, 1}, {2, 4, 16, 1}, {4, 8, 30, 1}, {8, 16, 60, 4}, {16, 32, 120, 8},
}

// quantity reads one that the API server has checked; "" is 0.
func quantity(text string) float64 {
	n, _ := kube.ParseQuantity(text)
	return n
}

// requested is the most that a pod's containers ask for at one time.
func requested(pod kube.Pod, resource string) float64 {
	var running, peak float64
	for _, c := range pod.Spec.InitContainers {
		n := quantity(c.Resources.Requests[resource])
		if peak = max(peak, running+n); c.RestartPolicy == "Always" {
			running += n
		}
	}
	for _, c := range pod.Spec.Containers {
		running += quantity(c.Resources.Requests[resource])
	}
	return max(peak, running)
}

// Size returns the smallest node that holds a pod, or why the pod cannot run.
func Size(pod kube.Pod) (machinesapi.Resources, error) {
	milliCPU, memory := math.Round(1000*requested(pod, "cpu")), (requested(pod, "memory")+overhead)/gib
	for _, s := range sizes {
		if milliCPU <= 1000*s.cpu && memory <= s.most {
			return machinesapi.Resources{MilliCPU: int64(1000 * s.cpu), Memory: int64(gib * max(s.least, s.step*math.Ceil(memory/s.step)))}, nil
		}
	}
	return machinesapi.Resources{}, errors.New("it requests more than 16 vCPUs or 120 GiB")
}
