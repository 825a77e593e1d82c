// Package podapi points the AWS SDKs in a pod's containers at the cloud. A node runs it on each container's OCI bundle,
// just before runc.
//
// An admission webhook could not do this: it sees neither the image's variables nor its root certificates, and Pod
// Security forbids the hostPath volume that it would need.
package podapi
