// Package restore tests that a complete backup brings instances and databases back on another node. It needs root.
package restore
