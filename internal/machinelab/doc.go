// Package machinelab starts clouds with real networks and machines for tests and benchmarks. It needs root.
//
//	func TestMain(m *testing.M) { cloud.Main(m, &binary) } // suite.toml has "namespaces = true"
//
//	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Nodes: 3})
//	lab.Nodes[0].AWS("ec2", "run-instances", ...)
//
// Everything runs in network namespaces without a way out. The test process is the hosts' router, at the address
// Router: what it serves there is the guests' internet, and it reaches their public addresses. A test program runs
// one lab at a time; several programs may run at once.
package machinelab
