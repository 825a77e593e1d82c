// Package images measures the CPU time that a node needs to create the first load balancer, database and
// Kubernetes cluster on a host without images. It needs root and the URL of a Debian mirror, without its path:
//
//	make bench ARGS="-mirror URL images"
package images
