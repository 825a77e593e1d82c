// Package volume implements the storage operations of EC2: EBS volumes, snapshots and images.
//
// Handlers only write records. SyncStorage, which the instance loop calls in every pass, asks the nodes for the files
// and copies their progress back (sync.go). Images and snapshots can be shared between accounts (sharing.go), and
// operators import images through the Catalog.
//
// The instance package uses Change and View, so that an instance and its volumes are written in one transaction.
package volume
