// Package gateway measures how many signed calls a node's gateway answers per second and how long they
// take, against moto's server.
//
// Both servers are processes of their own on loopback ports. The clients are this process: they sign each
// request anew and keep their connections where the server lets them. Our node runs everything that a
// one-node cloud runs; its gateway finds the daemon in its own process.
//
// Calls per second depend on what else the machine does; the CPU time that a call takes of the server does
// so less.
//
// BenchmarkOverload shows what an account that sends ten times the load does to memory and to a quiet account.
//
// BenchmarkAuthorizedCalls measures calls that IAM decides and that the audit log records.
//
// What each stage of the pipeline costs, with allocations, is a benchmark of ingress/aws (BenchmarkStages).
//
//	make bench ARGS=gateway
package gateway
