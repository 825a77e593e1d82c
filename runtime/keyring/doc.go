// Package keyring keeps the key files of a cloud's hosts in step, and re-encrypts stored secrets after a rotation.
//
// The store holds only the state of the keys (seal.State), in the record "sealing-keys" of the nodes' bucket. It never
// holds a key, not even an encrypted one: a discarded disk has every long-lived key that could protect it. A process
// that lacks a key requests it from the daemons, which encrypt it twice: for a key pair that exists only during the
// request, and under a sealing key that the process already has.
//
// Package keyadmin drives a rotation, by publishing one state after another.
package keyring
