package rpc

import (
	"slices"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// Role is a role that runs in a NATS account of its own when it has its own process.
type Role string

// The roles with restricted rights. The daemon may use everything, so it is not among them.
const (
	Gateway Role = "awsgw"
	DNS     Role = "dns"
	VPCD    Role = "vpcd"
	Agent   Role = "agent"
)

// Link is a subject that a role's account imports from the cloud's account.
type Link struct {
	// Own is the subject in the role's account. Cloud is the subject in the cloud's account, if that differs.
	Own, Cloud string
	// Stream allows several responses to one request.
	Stream bool
}

// Rights collects what one role on one node may use of NATS. Granting something twice is harmless.
type Rights struct {
	Node string
	Role Role
	// Publish and Subscribe are the rights that have been granted so far.
	Publish, Subscribe []Link
}

// Client is the name under which package kvstore knows the role's process.
func (r *Rights) Client() string { return r.Node + "." + string(r.Role) }

// AllowLinks allows publishing on links that map subjects or stream their responses.
func (r *Rights) AllowLinks(links ...Link) {
	for _, link := range links {
		if !slices.Contains(r.Publish, link) {
			r.Publish = append(r.Publish, link)
		}
	}
}

// AllowPublish allows messages and requests on the subjects.
func (r *Rights) AllowPublish(subjects ...string) {
	for _, subject := range subjects {
		r.AllowLinks(Link{Own: subject})
	}
}

// AllowSubscribe allows subscriptions to the subjects.
func (r *Rights) AllowSubscribe(subjects ...string) {
	for _, subject := range subjects {
		if link := (Link{Own: subject}); !slices.Contains(r.Subscribe, link) {
			r.Subscribe = append(r.Subscribe, link)
		}
	}
}

// AllowReadStream allows reading and watching a JetStream stream.
func (r *Rights) AllowReadStream(stream string) {
	for own, cloud := range kvstore.Reads(r.Client(), stream) {
		r.AllowLinks(Link{Own: own, Cloud: cloud})
	}
	r.AllowSubscribe(kvstore.Elections(stream))
}

// AllowAppend allows creating a log and appending to it for any account, but not reading its messages.
func (r *Rights) AllowAppend(log streamlog.Config) {
	for own, cloud := range kvstore.Opens(r.Client(), log.Stream) {
		r.AllowLinks(Link{Own: own, Cloud: cloud})
	}
	r.AllowPublish(log.Subject + "*")
	r.AllowSubscribe(kvstore.Elections(log.Stream))
}

// AllowRead allows reading and watching all keys of the buckets, and kvstore's Barrier on them.
func (r *Rights) AllowRead(buckets ...string) {
	for _, bucket := range buckets {
		r.AllowReadStream(kvstore.BucketStream(bucket))
		r.AllowPublish(kvstore.BarrierSubject(bucket))
	}
}

// AllowWrite allows writing the keys of a bucket. They may contain the wildcards "*" and ">".
func (r *Rights) AllowWrite(bucket string, keys ...string) {
	for _, key := range keys {
		r.AllowPublish("$KV." + bucket + "." + key)
	}
}

// AllowOpenStreams allows opening a messaging.Stream to an address.
func (r *Rights) AllowOpenStreams(address string) {
	toServer, toClient := messaging.StreamSubjects(address)
	r.AllowPublish(toServer)
	r.AllowSubscribe(toClient)
}

// AllowServeStreams allows accepting a messaging.Stream at an address.
func (r *Rights) AllowServeStreams(address string) {
	toServer, toClient := messaging.StreamSubjects(address)
	r.AllowSubscribe(toServer)
	r.AllowPublish(toClient)
}
