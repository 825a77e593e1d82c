// Package worker describes a Kubernetes node: its machine, and the protocol by which the cluster's reconciler
// configures it. Package supervisor below it is what runs in the machine.
//
// A node keeps its Config and Identity on its disk, so it runs and reboots without the reconciler.
package worker
