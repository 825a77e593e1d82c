package daemon

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// rights are what the processes of a role on a host may use of the embedded server. The daemon may use everything; the
// other roles have accounts of their own, into which this table links what they need: the streams that they read and,
// subject by subject, what they write. A write that is refused is an error in the log of both sides and an event of the
// audit log.
func rights(host string, role node.Role) node.Rights {
	t := &table{client: host + "." + string(role)}
	switch role {
	case node.RoleDaemon:
		return node.Rights{Trusted: true, Deny: keepStream(kvstore.SyncBucket)}
	case node.RoleAWSGW:
		t.reads(kvstore.SyncBucket, messaging.NodesBucket, iam.Bucket, quota.UsageBucket, quota.LimitsBucket)
		for _, kind := range all.Quotas() { // it counts these records
			t.reads(kind.Bucket)
		}
		t.writes(kvstore.SyncBucket, "quota.>")
		t.writes(messaging.NodesBucket, messaging.GatewayKeyName(host))
		t.reads(dnsapi.ServersBucket)
		t.writes(dnsapi.ServersBucket, dnsapi.LiveKey(host, string(role)))
		t.writes(iam.Bucket, iam.UsedKeys)
		t.writes(quota.UsageBucket, ">")
		t.reads(index.Bucket) // it carries out S3's operations
		t.writes(s3.Bucket, ">")
		t.writes(index.Bucket, ">")
		t.servesRegistry()
		t.asks(node.Link{Own: issuerSubject})
		t.opensStreams(host)
		t.asks(node.Link{Own: redeemPrefix + "*"})
		t.servesModels(host)
		t.opens(auditlog.Stream)
		t.asks(node.Link{Own: consoleSubject}, node.Link{Own: consoleSubject + "." + host})
		t.usesBlobs()
		t.asks(node.Link{Own: auditlog.Subject + "*"}, node.Link{Own: "aws.>", Stream: true})
	case node.RoleVPCD:
		t.reads(kvstore.SyncBucket, messaging.NodesBucket, ec2api.Bucket, networkapi.Bucket)
		t.writes(kvstore.SyncBucket, network.ReconcileLeaseKey)
		for _, bucket := range []string{ec2api.Bucket, networkapi.Bucket} {
			t.writes(bucket, kvstore.FenceKeys(network.ReconcileLeaseKey)...)
		}
		t.writes(ec2api.Bucket, records.Key("*", ec2api.KindStatus, "*"))
		t.writes(networkapi.Bucket, networkapi.Key(networkapi.KindHost, host),
			networkapi.Key(networkapi.KindPort, "*"), networkapi.Key(networkapi.KindGateway, "*"))
		t.asks(node.Link{Own: credentialsPrefix + host})
		t.asks(node.Link{Own: flowFileSubject})
		t.hears(plugSubject, flowsSubject)
	case node.RoleDNS:
		t.reads(kvstore.SyncBucket, messaging.NodesBucket, dnsapi.ZonesBucket, dnsapi.ServersBucket)
		t.writes(dnsapi.ServersBucket, dnsapi.ServerKey(host), dnsapi.LiveKey(host, string(role)))
		t.asks(node.Link{Own: zoneKeySubject})
		t.writesLogs()
	case node.RoleAgent:
		t.agent(host)
	default:
		return node.Rights{} // of a later release
	}
	t.asks(node.Link{Own: "$JS.API.INFO"}, node.Link{Own: messaging.AnswerSubject, Cloud: messaging.VouchedSubject(host, string(role))},
		node.Link{Own: "$JS.API.STREAM.INFO." + kvstore.BucketStream(operator.RestoreBucket)}) // whether it exists
	t.writes(messaging.NodesBucket, cluster.HostKey(host))
	t.hears(operator.LocksSubject, operator.TransferSubject, operator.ClusterSubject, operator.SweepSubject)
	own, cloud := kvstore.Deliveries(t.client)
	t.Hear = append(t.Hear, node.Link{Own: own, Cloud: cloud})
	return t.Rights
}

// table collects the rights of a client.
type table struct {
	client string
	node.Rights
}

// asks links subjects once each.
func (t *table) asks(links ...node.Link) {
	for _, l := range links {
		if !slices.Contains(t.Ask, l) {
			t.Ask = append(t.Ask, l)
		}
	}
}

func (t *table) hears(subjects ...string) {
	for _, s := range subjects {
		t.Hear = append(t.Hear, node.Link{Own: s})
	}
}

func (t *table) opens(stream string) {
	for own, cloud := range kvstore.Reads(t.client, stream) {
		t.asks(node.Link{Own: own, Cloud: cloud})
	}
}

// reads also lets the client make sure that it has seen everything (kvstore's Barrier).
func (t *table) reads(buckets ...string) {
	for _, bucket := range buckets {
		t.opens(kvstore.BucketStream(bucket))
		t.asks(node.Link{Own: kvstore.BarrierSubject(bucket)})
	}
}

func (t *table) writes(bucket string, keys ...string) {
	for _, key := range keys {
		t.asks(node.Link{Own: "$KV." + bucket + "." + key})
	}
}

// keepStream are the requests that change a bucket's stream or take something out of it.
func keepStream(bucket string) []string {
	stream := kvstore.BucketStream(bucket)
	return []string{
		"$JS.API.STREAM.UPDATE." + stream, "$JS.API.STREAM.DELETE." + stream, "$JS.API.STREAM.PURGE." + stream,
		"$JS.API.STREAM.RESTORE." + stream, "$JS.API.STREAM.MSG.DELETE." + stream, "$JS.API.STREAM.PEER.REMOVE." + stream,
	}
}

// serveRoles makes the streams and begins the watches of the roles that are in other accounts, until ctx ends.
func (p *process) serveRoles(ctx context.Context) error {
	return kvstore.NewBroker(p.conn.JetStream(), func(ctx context.Context, stream string) error {
		bucket, ok := kvstore.StreamBucket(stream)
		if !ok {
			return auditlog.New(p.conn.JetStream(), p.size).Open(ctx)
		}
		_, err := kvstore.Open(p.conn.JetStream(), bucket, kvstore.WithSize(p.size), kvstore.WithLogger(p.log)).KV(ctx)
		return err
	}, p.log).Run(ctx)
}
