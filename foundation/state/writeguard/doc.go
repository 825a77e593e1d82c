// Package writeguard checks the writes of untrusted store clients by their content, which NATS permissions cannot.
//
// A client's NATS account maps the subjects of the guarded keys to Subject. A Guard passes each write to its Check,
// relays it to the store, and relays the store's response back. The client does not notice the detour, so it needs no
// code of its own. A write must be a compare-and-swap or a batch that ends with one, and a client sends one batch at
// a time. A refused write fails with kvsync.ErrUnavailable and the reason.
package writeguard
