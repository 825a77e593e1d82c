// Package imports converts an OpenAPI 3 document with API Gateway's extensions to the definition of an HTTP API.
package imports
