// Package lambda stores functions, their versions, layers and settings, and serves the operations that manage them.
//
// The packages below it run functions. They read through the Catalog and the views in views.go, which are served from
// memory in daemons and in gateways. README.md describes the records.
package lambda
