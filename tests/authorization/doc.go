// Package authorization compares what every served operation is authorized against with AWS's service authorization
// reference. See README.md.
package authorization
