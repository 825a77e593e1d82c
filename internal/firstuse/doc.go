// Package firstuse creates the first load balancer, database and Kubernetes cluster of a cloud, and checks that each
// works. The test of prepared images and the benchmark of image builds share it.
package firstuse
