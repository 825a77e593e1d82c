//go:build !fault || !linux

package main

// enableFaults does nothing without the tag fault, so a release does not link the injector.
func enableFaults() {}
