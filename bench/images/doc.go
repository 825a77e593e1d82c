// Package images compares the CPU time that two releases need to create the first load balancer, database and
// Kubernetes cluster on a host without images. It needs root and the URL of a Debian mirror, without its path:
//
//	go test -run '^$' -bench . -benchtime 1x -timeout 1h ./bench/images -args -old OLD_SPINIFEX -mirror URL
package images
