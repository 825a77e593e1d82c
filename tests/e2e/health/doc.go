// Package health breaks real databases and services, and checks that "spinifex doctor" and the metrics report them.
package health
