// Package blobadmin opens a cloud's object store outside a daemon's services, and requests inventories and scrubs of
// it. ServeInventories is the daemon's side.
package blobadmin
