// Package programs finds or downloads the sets of programs that machines name in Spec.Programs.
//
// A directory of the set's name in the operator's directory comes first. Otherwise Kubernetes is downloaded once from a
// mirror of its releases, and kine is copied from beside the running program. A set is in the cache whole or not at all.
package programs
