// Package finding describes the problems that spinifex doctor reports.
package finding
