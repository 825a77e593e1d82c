// Package notes deploys examples/notes with Terraform's real AWS provider and uses it, as the tutorial does. With -full
// the same image also runs on EKS, and the same code on an instance, and the commands of
// docs/tutorial-cluster.md are run on three nodes.
package notes
