// Package spec has the deployable definition of an HTTP API: its routes, integrations and authorizers, with their
// validation, route selection and expressions. It does no I/O.
package spec
