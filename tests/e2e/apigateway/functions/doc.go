// Package functions tests the Lambda integrations and authorizers of HTTP APIs with real sandboxes. It needs root.
package functions
