// Package survival checks that every kind of resource survives backups, restores and changes of the cluster's nodes.
package survival
