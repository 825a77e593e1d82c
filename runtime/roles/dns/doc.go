// Package dnsserver is the authoritative DNS server of a node.
//
// It follows the zone objects of the zone store, keeps each compiled in memory, and answers over UDP
// and TCP on one address. The layers, from the inside out:
//
//	compile.go a zone object or a patch → the immutable zone of zone.go (pure)
//	view.go    the zones by name and id; one zone is replaced by one atomic store
//	query.go   the wire form of a request, parsed without allocation (pure)
//	answer.go  view + question + random source → response (pure)
//	routing.go which set answers, by health (signals.go) and by where the client is (locations.go)
//	sign.go    DNSSEC signatures and denials, made with each answer
//	worker.go  request bytes → response bytes, with the cache of packed answers (cache.go)
//	udp.go     sockets; one worker per UDP socket and per TCP connection (tcp.go)
//	follow.go  watch the zone store, poll it as a backstop; report.go says what is served
//
// # What is answered
//
// Opcodes other than QUERY are NOTIMP. Classes other than IN, MAILA, MAILB, transfers to others than
// the secondaries (transfer.go, notify.go), and
// names outside of every zone are REFUSED. ANY is answered with one record (RFC 8482). Wildcards follow
// RFC 4592, negative answers RFC 2308, aliases and CNAMEs are chased within the served zones. A UDP answer
// that does not fit, even without the addresses that go with name servers, has the TC bit and only the
// question, never half a set. Before the first complete look at the zone store every
// answer is SERVFAIL, so that a resolver asks another server.
//
// Private zones answer only queries that name one of their VPCs in an authentic dnsapi.Insider option.
//
// # Failure
//
// While the zone store is away the server answers with what it has. A zone object that cannot be read
// or compiled leaves the last good one in service, is logged once per version and counted in the gauge
// of bad zones. Nothing is stored on disk: after a crash the zones are read anew. A panic in a query is
// that query's SERVFAIL; it is logged and counted.
//
// # Concurrency
//
// Run owns every goroutine. Only the follower writes the view; workers read it without a lock.
package dnsserver
