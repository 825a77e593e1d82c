// Package eks is Elastic Kubernetes Service: its API, and the loops that run each cluster.
//
// Handlers (api_*.go) only write what is wanted into the bucket spinifex-eks. Every daemon campaigns for a lease of each
// cluster (dispatch.go). Its holder keeps the control planes, the endpoint, the nodes and the add-ons (reconcile*.go).
// What is being deleted has a lease of its own (teardown.go).
//
// A record names a machine or an interface before that exists and until it is gone, and no such name is used twice. So
// any daemon goes on where another has died, and what a deposed leader still makes is recognizable as garbage. A
// cluster serves while nobody holds its lease.
package eks
