// Package network measures VPCs of the driver linux: how soon a change is in force, what a VPC costs beside a
// plain bridge, and what encryption costs.
//
//	go test -run '^$' -bench . -benchtime 1x ./bench/network
//
// The parts of planning are measured beside the code: BenchmarkModel in domains/network, BenchmarkPlan in
// providers/netdriver/linux.
package network
