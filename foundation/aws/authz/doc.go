// Package authz has the rules of authorization that the gateway, IAM and the services share: which ARNs name one
// resource, and which denials only lack an Allow.
package authz
