// Package cluster forms a cluster of nodes and lets nodes join it.
//
// # Forming
//
// A cluster begins with one node that serves alone (Init) and declares how many there shall be. Every other
// node joins with a token (Join): it makes its own key, the first node signs it, and gives it the cluster's
// secrets, wrapped for it. A NATS cluster needs a majority of its servers for everything, so the first node
// goes on serving alone until all declared nodes run; then every server starts as one of the cluster, the first
// node copies its streams there, with all their revisions, and the others continue once it reports that
// it has finished (see [Seed.Confirm]). A node that dies during this resumes when it starts again.
//
//	Alone    the first node serves from a store of its own
//	Joined   a node has its certificate and waits for the others
//	Forming  the servers of the cluster run, the state is being copied
//	Formed   the cluster serves
//	Left     the node was taken out; it serves no more, and may join again with a new token
//
// A node that was taken out while it was down learns of it when it starts: it asks the other ones before it runs its
// NATS server, again until it can read the records, and looks at these now and then. A certificate that it renews by
// itself counts as old as the one before, and so stays revoked.
//
// # Records
//
//	spinifex-nodes    member.<node>   who is in the cluster, see Member
//	spinifex-nodes    host.<node>     which machine has the name of a node that joins nobody: it uses NATS servers elsewhere
//	spinifex-cluster  token.<id>      a join token: the hash of its secret, its end, who has used it
//	spinifex-cluster  secrets.<node>  the authority's key and the sealing key, wrapped for the node
//	spinifex-cluster  revoked.<host>  since when its certificates are refused
//	spinifex-cluster  ca.state        the CAs after a rotation, sealed; see Authorities
//
// Until all nodes support spinifex-cluster, its records are in spinifex-secrets, beside those of Secrets Manager.
//
// cluster/state.json in the data directory has what a node needs before it can read these, and secrets.wrapped its copy
// of the secrets, with which it renews its certificate.
//
// # Joining
//
// A token is for one node and ends after an hour, or when the node is taken out. It names the authority, so that the node
// knows whom it sends the secret to. Using it is a compare-and-swap, before anything else is changed; the same node with the
// same keys may use it again, for an answer may be lost. A node whose name another machine has is refused, and the token
// stays good; one that was made for that lets it take that one's place.
package cluster
