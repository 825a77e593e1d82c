// Package clusterdns is the name server that a node runs for its pods, in the place of CoreDNS.
//
// It has the IPv4 records of the Kubernetes DNS specification below cluster.local, leads AWS's names of the cloud's
// region to worker.CloudAddress, and passes other queries to the VPC's resolver. While the API server is away it answers
// from what it last saw.
package clusterdns
