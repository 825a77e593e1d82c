// Package writes measures how many writes a second one account gets from 32 concurrent clients. The one-node
// cloud has default settings, so it syncs every write before it acknowledges it.
//
//	go test -run '^$' -bench . -benchtime 1x ./bench/writes
package writes
