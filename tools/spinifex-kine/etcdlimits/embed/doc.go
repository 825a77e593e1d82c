// Package embed replaces etcd's package of that name. kine imports it for one constant, which would otherwise compile
// and link all of etcd's server.
package embed

// DefaultMaxRequestBytes is etcd's limit on a request.
const DefaultMaxRequestBytes = 3 << 19
