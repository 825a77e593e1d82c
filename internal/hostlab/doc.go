// Package hostlab gives a test a private /etc and a resolver, so that it can run "spinifex host setup". The test must
// run in mount and network namespaces of its own (testnet.Main).
package hostlab
