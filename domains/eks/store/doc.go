// Package store keeps the objects of a Kubernetes cluster, with etcd's revisions, ranges and watches. It is the backend
// of kine in tools/spinifex-kine.
//
// All objects are in memory. What lasts is a Log of encrypted records, which any number of Stores share. A Store
// decides on all waiting writes at once and appends them as one record, on condition that it has seen the last one. A
// read first asks the log for records that it has not seen. A crash loses no acknowledged write, only the history that
// watches resume from.
//
// Once the log outweighs twice the live objects, each record also carries copies of the oldest live ones and raises the
// floor, below which the log is trimmed. There is no snapshot and no pause.
package store
