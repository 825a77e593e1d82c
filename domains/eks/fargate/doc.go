// Package fargate decides which pods run on Fargate and how large their nodes are.
//
// An admission webhook in the control plane takes the pods that match a profile away from the default scheduler. The
// cluster's reconciler starts a node for each and binds the pod to it.
package fargate
