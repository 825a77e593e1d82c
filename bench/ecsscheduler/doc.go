// Package ecsscheduler measures ECS's scheduler in the benchmark's own process, with simulated machines.
//
//	make bench ARGS=ecsscheduler
package ecsscheduler
