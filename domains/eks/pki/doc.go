// Package pki has the keys of a Kubernetes cluster: its certificate authority, the key that signs the tokens of service
// accounts, and the key that encrypts its store. It does no I/O.
package pki
