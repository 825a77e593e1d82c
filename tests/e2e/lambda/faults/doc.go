// Package faults tests Lambda under load: on three nodes that fail, during deployments, and with large backlogs. It
// needs root and -full.
package faults
