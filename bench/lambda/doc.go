// Package lambda measures a one-node cloud's cold starts, warm calls and idle functions. It needs root.
//
// Cold starts and warm calls are compared with the same runtime under a plain "runc run", whose Runtime API is served
// by the benchmark. Calls a second are compared with ministack if it is on the PATH. Everything runs in network
// namespaces without a way out.
//
//	go test -run '^$' -bench . -benchtime 1x -timeout 30m ./bench/lambda
package lambda
