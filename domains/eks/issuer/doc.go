// Package issuer publishes the OpenID Connect documents of clusters, with which anybody can verify the tokens of their
// service accounts. The API server's own need a login, and are away while it is.
package issuer
