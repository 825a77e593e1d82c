// Package volumes compares encrypted and replicated volumes with a plain local one, and a replicated volume with the
// same attachment set up by hand. It needs root. Each benchmark takes about a minute:
//
//	go test -run '^$' -bench Encryption -benchtime 1x ./bench/volumes
//	go test -run '^$' -bench Replication -benchtime 1x ./bench/volumes
package volumes
