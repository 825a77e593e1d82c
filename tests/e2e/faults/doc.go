// Package faults tests a cloud of three nodes that lose power, freeze, are cut off, reboot and are destroyed.
package faults
