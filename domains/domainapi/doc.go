// Package domainapi is what a domain and the process that runs it know of each other: the process gives it a Host and
// gets a Domain. domains/all lists the Domains of nil services, which are their metadata; runtime/daemon runs the real ones.
package domainapi
