// Package keyadmin rotates a cloud's sealing key and its CAs, reports their state, and protects a host's key file with
// a passphrase. Processes follow a rotation through package keyring, and report their progress in survey.ProcessKeys.
package keyadmin
