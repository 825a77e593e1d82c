// Package link lets a program in a machine call the daemons without a network path or credentials.
//
// Each daemon dials a unix socket in the machine and then serves HTTP/2 on that connection. A daemon therefore knows who
// calls, and the program carries on with another daemon when one fails.
package link
