// Package network gives each sandbox of a function a network namespace of its own.
package network
