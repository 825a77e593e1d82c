// Package upgrade tests rolling upgrades from the last release, with that release's real binary: of stored data, and
// of a cluster with a load balancer, a Multi-AZ database, an ECS service and a Kubernetes cluster in use.
//
// It runs only with -full, because it builds the release from the repository's history. It needs root.
package upgrade
