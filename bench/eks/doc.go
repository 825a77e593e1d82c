// Package eks times a new cluster up to its first pod, and measures its API server on kine and JetStream beside a bare
// one on etcd. It needs root.
package eks
