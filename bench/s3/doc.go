// Package s3 measures S3.
//
// BenchmarkSmallObjects and BenchmarkLargeObjects compare puts and gets with SeaweedFS's S3 server and versitygw.
// BenchmarkMillion compares a put, a listing and the start of a node at a million objects and at ten thousand.
// BenchmarkEncryption compares the CPU time of a large transfer with bare AES-GCM.
//
//	scripts/tool-install weed versitygw
//	go test -run '^$' -bench . -benchtime 1x ./bench/s3 [-args -profiles DIR]
package s3
