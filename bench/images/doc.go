// Package images measures the CPU time of the first load balancer, database and Kubernetes cluster on a host without
// images, against that of an earlier release. It needs root and the URL of a Debian mirror, without its path:
//
//	go test -run '^$' -bench . -benchtime 1x -timeout 1h ./bench/images -args -old OLD_SPINIFEX -mirror URL
package images
