// Package storage backs the PersistentVolumeClaims of a cluster with the cloud's volumes, in the place of the EBS CSI
// driver.
//
// A node cannot use block devices, so its host mounts a volume for it. Kubernetes sees a local PersistentVolume that
// fits every node, and the kubelet waits until the controller has attached it where the pod was scheduled.
//
// The controller has no state. A volume's name begins with its cluster's id, and whatever a tenant writes into a
// PersistentVolume, only such volumes are attached, grown or deleted.
package storage
