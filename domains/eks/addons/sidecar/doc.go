// Package sidecar is what an API server calls on its own loopback interface: the admission webhook that gives pods
// their AWS identity, and the resource metrics API.
//
// It runs in each control plane, so it is available whenever that API server is. It keeps no state and holds no AWS
// credentials. The API server has authorized a request before it passes it on.
package sidecar
