// Package guestapi tests that workloads reach the cloud's AWS APIs without settings, and only where their network
// allows it. It needs root.
package guestapi
