// Package apigateway serves the HTTP APIs of Amazon API Gateway. Daemons run the operations. Every gateway follows the
// records and serves the APIs' own requests with package proxy. README.md describes the state.
package apigateway
