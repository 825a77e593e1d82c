// Package domainapi is the interface between a service and the process that runs it.
//
// A Module describes a service without running it; domains/all lists them. To run a service, runtime/daemon passes a
// Host, the service's leases and the services that it depends on to its constructor, and gets a Domain back.
package domainapi
