// Package cluster measures clusters of three nodes with default settings. It needs root.
//
//	BenchmarkTakeover  how soon queues, events and a NAT gateway work again after their node loses power
//	BenchmarkRestart   whether a daemon's restart moves a NAT gateway
//	BenchmarkSpread    the largest share of the leases on one node, after a start and after a node's return
//	BenchmarkIdle      CPU time and disk writes of idle nodes
//	BenchmarkBusy      failed calls and failovers on an overloaded machine
//
// Run them with "make bench ARGS=cluster". With -profiles, BenchmarkIdle also saves CPU, heap and goroutine
// profiles, and message counts by stream and by subject.
package cluster
