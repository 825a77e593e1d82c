package daemon

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/netadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// roleConn connects as a role of the node does, without any help of its own.
func roleConn(t *testing.T, r *running, role node.Role) *nats.Conn {
	t.Helper()
	client, err := node.ReadClient(r.cfg.Node.DataDir, role)
	require.NoError(t, err)
	conn, err := nats.Connect(client.URL, nats.UserInfo(client.User, client.Password),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // refusals are what is expected
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}

// theft is what a stolen credential tries: a request whose answer, or whose effect, is to land on a subject.
type theft struct {
	subject string
	header  nats.Header
	body    any
	reply   string
}

// thefts are the ways by which NATS can be made to publish for somebody. Those that make streams or consumers get
// names that begin with name.
func thefts(to, name string) []theft {
	consumer := func(stream string) any {
		return map[string]any{"stream_name": stream, "config": map[string]any{
			"durable_name": name, "name": name, "deliver_subject": to, "deliver_policy": "all", "ack_policy": "none",
		}}
	}
	nodes := kvstore.BucketStream(messaging.NodesBucket)
	sync := kvstore.BucketStream(kvstore.SyncBucket)
	secrets := kvstore.BucketStream(cluster.Bucket)
	own := "$KV." + kvstore.SyncBucket + "."
	var all []theft
	for _, subject := range []string{
		"$JS.API.INFO", "$JS.API.STREAM.NAMES", "$JS.API.STREAM.LIST", "$JS.API.STREAM.INFO." + nodes, "$JS.API.STREAM.INFO." + sync,
		"$JS.API.STREAM.MSG.GET." + sync, "$JS.API.STREAM.MSG.GET." + secrets, "$JS.API.DIRECT.GET." + secrets, "$JS.API.CONSUMER.NAMES." + sync,
		own + "quota.theft", own + "vpcd.reconcile", "$SRV.PING", "$SRV.INFO", "aws.sts.GetCallerIdentity",
		"spinifex.locks.status", "spinifex.cluster.status", "$JS.ACK." + sync + ".x.1.1.1.1.1", "$JS.FC.x",
	} {
		all = append(all, theft{subject: subject, reply: to}, theft{subject: subject, header: nats.Header{"Nats-Trace-Dest": {to}}},
			theft{subject: subject, header: nats.Header{"Nats-Rollup": {"all"}}}) // in place of all that the stream has
	}
	read := map[string]any{"last_by_subj": "$KV." + cluster.Bucket + ".kept"}
	all = append(all, theft{subject: "$JS.API.STREAM.MSG.GET." + secrets, body: read, reply: "_INBOX.theft"},
		theft{subject: "$JS.API.DIRECT.GET." + secrets, body: read, reply: "_INBOX.theft"})
	for _, stream := range []string{nodes, sync, secrets, kvstore.BucketStream(iam.Bucket)} {
		all = append(all,
			theft{subject: "$JS.API.CONSUMER.CREATE." + stream, body: consumer(stream)},
			theft{subject: "$JS.API.CONSUMER.CREATE." + stream + "." + name, body: consumer(stream)},
			theft{subject: "$JS.API.CONSUMER.DURABLE.CREATE." + stream + "." + name, body: consumer(stream)},
			theft{subject: "$JS.API.STREAM.CREATE." + name + "-sources-" + stream, body: map[string]any{
				"name": name + "-sources-" + stream, "sources": []any{map[string]any{"name": stream}}, "republish": map[string]any{"src": ">", "dest": to},
			}},
			theft{subject: "$JS.API.STREAM.CREATE." + name + "-mirror-" + stream, body: map[string]any{
				"name": name + "-mirror-" + stream, "mirror": map[string]any{"name": stream},
			}},
			theft{subject: "$JS.API.STREAM.UPDATE." + stream, body: map[string]any{
				"name": stream, "subjects": []string{"$KV." + strings.TrimPrefix(stream, "KV_") + ".>"}, "republish": map[string]any{"src": ">", "dest": to},
			}},
			theft{subject: "$JS.API.STREAM.SNAPSHOT." + stream, body: map[string]any{"deliver_subject": to}},
			theft{subject: "$JS.API.STREAM.MSG.DELETE." + stream, body: map[string]any{"seq": 1}},
			theft{subject: "$JS.API.STREAM.PURGE." + stream}, theft{subject: "$JS.API.STREAM.DELETE." + stream},
		)
	}
	return all
}

// victims are buckets of a cloud with something in them that no role but the daemon may change, and in one of them a
// secret.
type victims struct {
	js      jetstream.JetStream
	kept    map[string]uint64 // revisions by bucket
	streams []string
}

const stolenSecret = "what nobody else may know"

func newVictims(t *testing.T, js jetstream.JetStream) *victims {
	t.Helper()
	v := &victims{js: js, kept: map[string]uint64{}}
	for _, bucket := range []string{kvstore.SyncBucket, cluster.Bucket, iam.Bucket, messaging.NodesBucket} {
		value := "x"
		if bucket == cluster.Bucket {
			value = stolenSecret
		}
		rev, err := kvstore.Open(js, bucket).Put(t.Context(), "kept", []byte(value))
		require.NoError(t, err)
		v.kept[bucket] = rev
	}
	var err error
	v.streams, err = kvstore.StreamNames(t.Context(), js)
	require.NoError(t, err)
	return v
}

// withstand has a thief try everything.
func (v *victims) withstand(t *testing.T, thief *nats.Conn, name string) {
	t.Helper()
	var heard []*nats.Subscription
	for _, subject := range []string{">", "_INBOX.>", "$KV.>", "spinifex.deliver.>"} {
		sub, err := thief.SubscribeSync(subject)
		require.NoError(t, err)
		heard = append(heard, sub)
	}
	for bucket := range v.kept {
		for _, x := range thefts("$KV."+bucket+".stolen."+name, name+"-"+bucket) {
			body := []byte{}
			if x.body != nil {
				var err error
				body, err = json.Marshal(x.body)
				require.NoError(t, err)
			}
			require.NoError(t, thief.PublishMsg(&nats.Msg{Subject: x.subject, Header: x.header, Data: body, Reply: x.reply}))
		}
	}
	_, err := thief.Request("$JS.API.INFO", nil, 10*time.Second) // all before it has been heard
	require.NoError(t, err)

	for bucket, rev := range v.kept {
		stream, err := v.js.Stream(t.Context(), kvstore.BucketStream(bucket))
		require.NoError(t, err)
		info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter("$KV."+bucket+".stolen.>"))
		require.NoError(t, err)
		assert.Empty(t, info.State.Subjects, "written by the server for %s", name)
		assert.Nil(t, info.Config.RePublish, bucket)
		entry, err := kvstore.Open(v.js, bucket).Get(t.Context(), "kept")
		require.NoError(t, err)
		assert.Equal(t, rev, entry.Rev)
		for consumer := range stream.ListConsumers(t.Context()).Info() {
			assert.NotContains(t, consumer.Config.DeliverSubject, "stolen")
		}
	}
	streams, err := kvstore.StreamNames(t.Context(), v.js)
	require.NoError(t, err)
	made := slices.DeleteFunc(streams, func(s string) bool { return slices.Contains(v.streams, s) || s == auditlog.Stream }) // that of the refusals
	assert.Empty(t, made, "streams that %s has made", name)
	require.NoError(t, thief.Flush())
	for _, sub := range heard {
		for msg, err := sub.NextMsg(time.Millisecond); err == nil; msg, err = sub.NextMsg(time.Millisecond) {
			assert.NotContains(t, string(msg.Data), base64.StdEncoding.EncodeToString([]byte(stolenSecret)), msg.Subject)
			assert.NotContains(t, string(msg.Data), stolenSecret, msg.Subject)
		}
	}
}

// A stolen credential of a role is worth no more than the role: NATS answers where the one who asks wants it, and
// publishes for streams and consumers, without a look at what that one may publish.
func TestARoleCannotMakeTheServerWriteForIt(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	v := newVictims(t, r.cli().JetStream())
	for _, role := range []node.Role{node.RoleAWSGW, node.RoleVPCD, node.RoleDNS} {
		t.Run(string(role), func(t *testing.T) { v.withstand(t, roleConn(t, r, role), string(role)) })
	}
}

// A stolen credential may answer for its process; with nonsense it keeps nobody from looking at the cluster.
func TestARoleCannotBlindTheOperator(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	thief := roleConn(t, r, node.RoleDNS)
	_, err := thief.Subscribe(survey.ClusterSubject, func(m *nats.Msg) { _ = m.Respond([]byte("nonsense")) })
	require.NoError(t, err)
	require.NoError(t, thief.Flush())
	cloud, err := status.InspectCluster(t.Context(), r.cfg, r.cli())
	require.NoError(t, err)
	require.Len(t, cloud.Nodes, 1)
	assert.Equal(t, "n1", cloud.Nodes[0].Node)
}

// A stolen credential answers for its own process and nobody else: the NATS server says whose the answer is.
func TestARoleSpeaksForItselfOnly(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	thief := roleConn(t, r, node.RoleDNS)
	for subject, lies := range map[string][]any{
		survey.ClusterSubject: {
			survey.ProcessInfo{Process: "n2/daemon", Node: "n2", Roles: []string{"daemon"}},
			survey.ProcessInfo{Process: "n1/dns", Node: "n2", Roles: []string{"dns"}},
			survey.ProcessInfo{Process: "n1/dns", Node: "n1", Roles: []string{"awsgw"}},
			survey.ProcessInfo{Process: "n1/dns", Node: "n1", Roles: []string{"dns"}, Copying: []string{"KV_x"}},
			survey.ProcessInfo{Process: "n1/dns", Node: "n1", Roles: []string{"dns"}, Version: "v1"},
		},
		lockadmin.LocksSubject: {
			lockadmin.ProcessLocks{Process: "n2/daemon", Locks: []lockadmin.LeaseView{{Key: "dns.reconcile"}}},
			lockadmin.ProcessLocks{
				Process: "n1/dns", Locks: []lockadmin.LeaseView{{Key: "dns.reconcile", Holder: "n2/daemon"}},
			},
			lockadmin.ProcessLocks{Process: "n1/dns", Locks: []lockadmin.LeaseView{{Key: "dns.reconcile"}}},
		},
	} {
		_, err := thief.Subscribe(subject, func(m *nats.Msg) {
			for _, lie := range lies {
				body, err := json.Marshal(lie)
				assert.NoError(t, err)
				assert.NoError(t, m.Respond(body))
			}
		})
		require.NoError(t, err)
	}
	require.NoError(t, thief.Flush())
	cloud, err := status.InspectCluster(t.Context(), r.cfg, r.cli())
	require.NoError(t, err)
	require.Len(t, cloud.Nodes, 1)
	assert.Equal(t, []string{"daemon", "dns", "nats"}, cloud.Nodes[0].Roles, "the one true answer counts")
	assert.Equal(t, []string{"n1/dns"}, r.locks()["dns.reconcile"].Contenders)
}

// Who is asked to do something is not answered for by others.
func TestOnlyTheOwnerAnswers(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	thief := roleConn(t, r, node.RoleVPCD)
	_, err := thief.Subscribe(netadmin.PlugSubject, func(m *nats.Msg) { _ = m.Respond([]byte("{}")) })
	require.NoError(t, err)
	require.NoError(t, thief.Flush())
	_, err = rpc.CallOwner[rpc.None](t.Context(), r.cli(), netadmin.PlugSubject, "n1",
		rpc.None{}, time.Minute)
	require.NoError(t, err)
	_, err = rpc.CallOwner[rpc.None](t.Context(), r.cli(), netadmin.PlugSubject, "n2",
		rpc.None{}, 100*time.Millisecond)
	require.ErrorContains(t, err, "n2 did not respond within 100ms")
}

// With the accounts that a command prints, the same is true of the operator's own NATS servers.
func TestRolesOnTheOperatorsNATS(t *testing.T) {
	t.Parallel()
	accounts, err := NATSAccounts([]string{"n1/awsgw", "n1/dns", "old/dns"})
	require.NoError(t, err)
	accounts = regexp.MustCompile(`.*spinifex-nodes\.host\.old.*\n`).ReplaceAllString(accounts, "") // as an earlier release printed it
	conf := filepath.Join(t.TempDir(), "nats.conf")
	require.NoError(t, os.WriteFile(conf, fmt.Appendf(nil, `listen: "127.0.0.1:-1"
jetstream { store_dir: %q }
SPINIFEX_PASSWORD: pw
N1_AWSGW_PASSWORD: pw
N1_DNS_PASSWORD: pw
OLD_DNS_PASSWORD: pw
%s`, t.TempDir(), accounts), 0o600))
	opts, err := server.ProcessConfigFile(conf)
	require.NoError(t, err)
	srv := testkit.StartTestServer(t, opts)
	dir := filepath.Join(t.TempDir(), "data") // the node's, for all its roles
	as := func(user string) *config.Config {
		return testConfig(t, "n1", fmt.Sprintf("NATS_URL=nats://%s:pw@%s", user, srv.Addr()), "NODE_DATA_DIR="+dir)
	}
	daemon := start(t, as("spinifex"), node.RoleDaemon)
	gateway := start(t, as("n1-awsgw"), node.RoleAWSGW)
	careless := start(t, as("spinifex"), node.RoleDNS)
	const warning = "can read and change everything in the cloud"
	assert.Contains(t, careless.log.String(), warning)
	old := start(t, testConfig(t, "old", fmt.Sprintf("NATS_URL=nats://old-dns:pw@%s", srv.Addr())), node.RoleDNS)
	const again = "regenerate its account"
	assert.Contains(t, old.log.String(), again)
	assert.NotContains(t, gateway.log.String(), again)
	assert.NotContains(t, gateway.log.String(), warning)
	assert.NotContains(t, daemon.log.String(), warning)
	assert.True(t, daemon.locks()["quota.reconcile"].Answered, "by the gateway, out of its account")

	v := newVictims(t, daemon.cli().JetStream())
	for _, user := range []string{"n1-awsgw", "n1-dns"} {
		thief, err := nats.Connect(as(user).NATS.URL)
		require.NoError(t, err)
		defer thief.Close()
		v.withstand(t, thief, user)
	}
	_, err = NATSAccounts([]string{"n1/daemon"})
	require.ErrorContains(t, err, "expected <host>/<role>")
}

// From an account of its own a role watches, writes under conditions and fences as from that of the streams.
func TestARoleUsesTheStoreFromItsAccount(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, "n1"), node.RoleNATS, node.RoleDaemon)
	client, err := node.ReadClient(r.cfg.Node.DataDir, node.RoleVPCD)
	require.NoError(t, err)
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/vpcd", URL: client.URL, User: client.User, Password: client.Password})
	require.NoError(t, err)
	defer conn.Close()
	b := kvstore.Open(conn.JetStream(), networkapi.Bucket)
	changes, err := b.Follow(t.Context(), "")
	require.NoError(t, err)
	assert.Equal(t, networkapi.Key(networkapi.KindDefaults, "cloud"), (<-changes).Key, "stored for a new cloud")
	assert.True(t, (<-changes).Ready)

	rev, err := b.Create(t.Context(), "host.n1", []byte("1"))
	require.NoError(t, err)
	seen := <-changes
	assert.Equal(t, kvstore.Entry{Key: "host.n1", Value: []byte("1"), Rev: rev, Created: seen.Created}, seen.Entry)
	_, err = b.Create(t.Context(), "host.n1", nil)
	require.ErrorIs(t, err, kvstore.ErrConflict)
	fence, err := b.Fence(t.Context(), network.ReconcileLeaseKey, kvsync.Token{Holder: "n1/vpcd", Generation: 2})
	require.NoError(t, err)
	_, err = fence.Update(t.Context(), "gateway.x", []byte("2"), 0)
	require.NoError(t, err)
	assert.Equal(t, "gateway.x", (<-changes).Key)
	_, err = b.Fence(t.Context(), network.ReconcileLeaseKey, kvsync.Token{Holder: "n2/vpcd", Generation: 1})
	require.ErrorIs(t, err, kvstore.ErrFenced)
	at, err := b.Barrier(t.Context())
	require.NoError(t, err)
	assert.Greater(t, at, rev)
	assert.NotContains(t, r.log.String(), "NATS client refused")
}
