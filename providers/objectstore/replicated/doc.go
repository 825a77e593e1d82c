// Package replicated joins the files engines of a cloud's nodes into one store with two copies of each blob.
//
// There is no directory of what lies where. A put goes to the local node and one other; a read that misses locally
// asks all nodes at once. Blobs are immutable, so any copy is current, and a blob is reported missing only when every
// node has said so. Each node restores the second copy of its own blobs, which needs no election.
//
// A node that stores its copy much later than the other is slow. The put then tries a third node too, and the process
// prefers the other nodes for a while.
//
// Nodes talk HTTP/2 with mutual TLS. Its pings detect a hung node without putting a deadline on a long transfer.
package replicated
