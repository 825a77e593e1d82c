// Package cache provides an in-memory cache that is bounded by size and age. A cache whose entries are validated in
// another way, such as by a revision, belongs to its service.
package cache
