package auditlog_test

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const flooder, owner, visitor = "000000000001", "000000000002", "000000000003"

// sharedLog is a log of 1 MiB that an earlier release has created.
type sharedLog struct {
	*auditlog.Log
	t    *testing.T
	sent int
}

func newSharedLog(t *testing.T) *sharedLog {
	log := newUntrimmedLog(t)
	testkit.Must(log.Trim(t.Context()))(t)
	return log
}

func newUntrimmedLog(t *testing.T) *sharedLog {
	_, _, js := testkit.StartTestJetStream(t)
	stream := kvstore.EventStream{Name: auditlog.Stream, Subjects: []string{auditlog.Subject + "*"}, Bytes: 1 << 20}
	testkit.Must(kvstore.OpenEventStream(t.Context(), js, clustersize.Size{}, stream))(t)
	log := auditlog.New(js, clustersize.Size{}).WithShares(func() bool { return true })
	return &sharedLog{Log: log, t: t}
}

// add appends events of 16 KiB and returns the end of the log.
func (l *sharedLog) add(count int, account, caller string) auditlog.Cursor {
	for range count {
		l.sent++
		e := event(l.sent, account)
		e.CallerAccount = caller
		e.UserAgent = strings.Repeat("x", 16<<10)
		require.NoError(l.t, l.Append(l.t.Context(), e))
		testkit.Must(l.Trim(l.t.Context()))(l.t)
	}
	return testkit.Must(l.After(l.t.Context(), "", auditlog.Cursor{}))(l.t).End
}

func (l *sharedLog) overtaken(account string, c auditlog.Cursor) bool {
	return testkit.Must(l.Overtaken(l.t.Context(), account, c))(l.t)
}

func TestTrim_ForeignFloodSparesOtherCallers(t *testing.T) {
	log := newSharedLog(t)
	before := log.add(1, owner, visitor)
	log.add(80, owner, flooder)
	for _, account := range []string{owner, ""} {
		events := read(t, log.Log, auditlog.Query{Account: account})
		assert.Less(t, len(events), 80)
		assert.Equal(t, visitor, events[0].CallerAccount)
	}
	assert.Empty(t, read(t, log.Log, auditlog.Query{Account: flooder}))
	assert.Equal(t, flooder, testkit.Must(log.Last(t.Context(), owner))(t).CallerAccount)
	full := testkit.Must(log.FullShares(t.Context()))(t)[0]
	assert.Equal(t, owner, full.Account)
	assert.Equal(t, "account "+flooder, full.Caller)
	assert.True(t, log.overtaken(owner, before))
}

func TestOvertaken_IgnoresOtherAccountsLosses(t *testing.T) {
	log := newSharedLog(t)
	before := log.add(1, flooder, "")
	log.add(80, flooder, "")
	assert.False(t, log.overtaken(owner, before), "the log's start has passed the cursor")

	require.NoError(t, log.Fit(t.Context(), 8<<20))
	log.add(80, owner, "")
	for _, c := range []auditlog.Cursor{before, {Stored: before.Stored}} {
		assert.False(t, log.overtaken(owner, c), "the share has outgrown a cap that was lifted")
		assert.True(t, log.overtaken(flooder, c))
	}
}

func TestOvertaken_OnlyReadEventsWereDropped(t *testing.T) {
	log := newSharedLog(t)
	before := log.add(80, flooder, "")
	log.add(1, owner, "")
	for testkit.Must(log.FullShares(t.Context()))(t)[0].Oldest.Sequence <= before.Sequence {
		log.sent++
		require.NoError(t, log.Append(t.Context(), event(log.sent, flooder)))
	}
	assert.False(t, log.overtaken(flooder, before))
	require.NoError(t, log.Append(t.Context(), event(log.sent+1, flooder)))
	assert.True(t, log.overtaken(flooder, before))
}

func TestAppend_ForeignCallBeforeTheFirstTrim(t *testing.T) {
	log := newUntrimmedLog(t)
	e := event(1, owner)
	e.CallerAccount = visitor
	require.NoError(t, log.Append(t.Context(), e))
	for _, account := range []string{owner, ""} {
		assert.Len(t, read(t, log.Log, auditlog.Query{Account: account}), 1)
		assert.Equal(t, e.ID, testkit.Must(log.Last(t.Context(), account))(t).ID)
	}
}

func TestAppend_ForeignCallWithEarlierRights(t *testing.T) {
	rights := &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{auditlog.Subject + "*.*"}}}
	srv := testkit.StartTestServer(t, &server.Options{
		DontListen: true, JetStream: true, StoreDir: t.TempDir(),
		Users: []*server.User{{Username: "gateway", Permissions: rights}}, NoAuthUser: "gateway",
	})
	js := testkit.NewJetStream(t, testkit.Connect(t, srv))
	log := auditlog.New(js, clustersize.Size{}).WithShares(func() bool { return true })
	require.NoError(t, log.Open(t.Context()))
	e := event(1, owner)
	e.CallerAccount = visitor

	require.ErrorIs(t, log.Append(t.Context(), e), context.DeadlineExceeded)
	require.NoError(t, log.Append(t.Context(), e), "the repeat")
	assert.Len(t, read(t, log, auditlog.Query{Account: owner}), 1)
}

func TestAppend_CallerKeepsItsShareAfterATimeout(t *testing.T) {
	srv := testkit.StartTestServer(t, &server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir()})
	js := testkit.NewJetStream(t, testkit.Connect(t, srv))
	log := auditlog.New(js, clustersize.Size{}).WithShares(func() bool { return true })
	require.NoError(t, log.Open(t.Context()))
	testkit.Must(log.Trim(t.Context()))(t)
	e := event(1, owner)
	e.CallerAccount = visitor

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.ErrorIs(t, log.Append(expired, e), context.DeadlineExceeded)
	require.NoError(t, log.Append(t.Context(), e))
	stream := testkit.Must(js.Stream(t.Context(), auditlog.Stream))(t)
	_, err := stream.GetLastMsgForSubject(t.Context(), auditlog.Subject+e.Share())
	assert.NoError(t, err)
}
