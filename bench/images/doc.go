// Package images measures the CPU time of the first load balancer, database and Kubernetes cluster on a host without
// images, against that of an earlier release. It needs root and a Debian mirror:
//
//	go test -run '^$' -bench . -benchtime 1x -timeout 1h ./bench/images -args -old PATH_OF_THE_OLD_SPINIFEX
package images
