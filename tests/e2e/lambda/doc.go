// Package lambda tests Lambda's runtimes with the real binary: functions in Python, Node.js and Go, layers, the SDKs
// and container images. It needs root. The first run downloads the runtimes. With -full it tests every version.
package lambda
