// Package controlplane runs kine, kube-apiserver, kube-controller-manager and kube-scheduler in a machine.
//
// Run is the machine's first process. The cluster's reconciler makes the machine from Spec and gives it its Config with
// a Client. The last Config stays on the machine's disk, so a restart needs no reconciler. Every daemon runs an Uplink,
// through which the machine reaches its store and has tokens verified. The machine holds no credentials of the cloud.
package controlplane
