// Package access decides who an IAM principal is in a Kubernetes cluster and what its access policies allow. It verifies
// the tokens of "aws eks get-token", and maps principals by access entries or the aws-auth ConfigMap.
package access
