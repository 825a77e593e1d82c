// Package sqs tests Amazon SQS on real nodes, with the clients that people use. With -full it also installs and runs
// Celery and the Go v2 and JavaScript v3 SDKs, and fills a disk.
package sqs
