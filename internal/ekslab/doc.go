// Package ekslab starts a cloud with Kubernetes clusters for tests and benchmarks. The test process is the client on
// the internet: it resolves names at the cloud's DNS servers, and is the HTTPS proxy of kubectl and helm.
//
// Two flags help with debugging: -programs names a directory to use instead of .tools/programs, and with -hold a test
// that has failed keeps its cloud until a file is deleted.
package ekslab
