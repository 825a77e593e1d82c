// Package core holds what the vpc, volume and instance packages share: the record store and its transactions, resource
// IDs and ARNs, availability zones, tag rules, filters and pagination, parameter checks and common errors.
package core
