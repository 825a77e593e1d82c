// Package kube is a small client of the Kubernetes API: JSON over net/http, with paths for resource names.
//
// A cluster belongs to a tenant, so responses, lists and mirrors are bounded in size and calls in time. The types have
// only the fields that the cloud reads: change objects with Patch or Apply, since a Replace would drop the others.
package kube
