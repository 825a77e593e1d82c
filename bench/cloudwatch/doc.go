// Package cloudwatch measures the store of CloudWatch's metrics: the disk that 15 days of gauges take, the memory of a
// node with 10,000 active series, and whether reading one series gets slower with their number.
//
//	make bench ARGS=cloudwatch
package cloudwatch
