// Package dns measures a node's DNS server beside Debian's nsd and Knot, in answers a second and CPU an answer, and
// what a change costs in a zone of 10,000 record sets beside one of 100.
//
// The servers are processes of their own on loopback ports and load the same zone file. Rounds are short and
// alternate, so that a busy moment of the machine hits all alike. Our node runs everything that a one-node cloud runs.
//
//	make bench ARGS=dns
package dns
