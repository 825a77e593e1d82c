package ecs

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	logs "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	s3types "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// transcriptStore is CloudWatch Logs and S3. No log group has a KMS key.
type transcriptStore struct {
	aws.Invoker
	t *testing.T
	// failures are the results of the next calls of PutLogEvents.
	failures []error
	// putFailure is the result of PutObject.
	putFailure error
	lines      map[string][]string
	objects    map[string][]byte
	// audited are the error codes of the audit events.
	audited      []string
	auditFailure error
}

func (s *transcriptStore) Invoke(_ context.Context, as aws.Identity, _, _ string, in any) (any, error) {
	assert.Equal(s.t, "task-role", as.Role)
	switch in := in.(type) {
	case *logs.DescribeLogGroupsRequest:
		return &logs.DescribeLogGroupsResponse{LogGroups: []logs.LogGroup{{LogGroupName: in.LogGroupNamePrefix}}}, nil
	case *logs.PutLogEventsRequest:
		if len(s.failures) > 0 {
			err := s.failures[0]
			s.failures = s.failures[1:]
			return nil, err
		}
		size := 0
		for _, e := range in.LogEvents {
			s.lines[*in.LogGroupName] = append(s.lines[*in.LogGroupName], *e.Message)
			size += len(*e.Message) + logsapi.EventOverhead
		}
		assert.LessOrEqual(s.t, size, logsapi.MaxBatchBytes)
		assert.LessOrEqual(s.t, len(in.LogEvents), logsapi.MaxBatchEvents)
	case *s3types.PutObjectRequest:
		if s.putFailure != nil {
			return nil, s.putFailure
		}
		body, err := io.ReadAll(in.Body)
		s.objects[*in.Key] = body
		return nil, err
	}
	return nil, nil
}

// newTranscript is for a container that logs to the group "app".
func newTranscript(t *testing.T, logging string,
	to *api.ExecuteCommandLogConfiguration) (*transcriptStore, sessionapi.OpenTranscript) {
	store := &transcriptStore{t: t, lines: map[string][]string{}, objects: map[string][]byte{}}
	s := &Service{deps: Deps{Host: domainapi.Host{Calls: store, Log: slog.New(slog.DiscardHandler)}}}
	s.deps.Audit = func(_ context.Context, e auditlog.Event) error {
		store.audited = append(store.audited, e.Code)
		return store.auditFailure
	}
	c := &cluster{Configuration: &api.ClusterConfiguration{
		ExecuteCommandConfiguration: &api.ExecuteCommandConfiguration{Logging: optional(logging), LogConfiguration: to},
	}}
	d := &api.TaskDefinition{TaskRoleArn: new("task-role"), ContainerDefinitions: []api.ContainerDefinition{{
		Name: new("main"),
		LogConfiguration: &api.LogConfiguration{
			LogDriver: new("awslogs"), Options: map[string]string{"awslogs-group": "app"},
		},
	}}}
	session := execSession{id: "s1", caller: "alice", container: "main", command: "sh"}
	return store, s.transcriptOf(c, &task{}, d, session)
}

func bothDestinations() *api.ExecuteCommandLogConfiguration {
	return &api.ExecuteCommandLogConfiguration{
		CloudWatchLogGroupName: new("audit"), S3BucketName: new("b"), S3KeyPrefix: new("exec/"),
	}
}

func record(t *testing.T, open sessionapi.OpenTranscript, output string) error {
	w, err := open(t.Context(), func() {})
	require.NoError(t, err)
	_, err = io.WriteString(w, output)
	require.NoError(t, err)
	return w.Close()
}

func TestTranscript_LargeOutput(t *testing.T) {
	store, open := newTranscript(t, "OVERRIDE", bothDestinations())
	output := strings.Repeat("a\r\n\r\n", 30_000) + strings.Repeat("b", transcriptObject) + "\nlast\xff"
	require.NoError(t, record(t, open, output))

	lines := store.lines["audit"]
	require.Len(t, lines, 1+30_000+transcriptObject/maxTranscriptLine+1)
	assert.Regexp(t, `^Session s1 started at .* by alice in container main .*: "sh"$`, lines[0])
	assert.Equal(t, "last\uFFFD", lines[len(lines)-1])
	assert.Len(t, store.objects["exec/s1.log"], transcriptObject)
	whole := append(store.objects["exec/s1.log"], store.objects["exec/s1.2.log"]...)
	assert.True(t, bytes.HasSuffix(whole, []byte(output)))
}

func TestTranscript_StreamsLinesAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, open := newTranscript(t, "", nil)
		store.failures = []error{aws.Unavailable("try again")}
		w, err := open(t.Context(), func() {})
		require.NoError(t, err)
		<-time.After(2 * transcriptFlush)
		synctest.Wait()
		assert.Len(t, store.lines["app"], 1)
		assert.NoError(t, w.Close())
	})
}

func TestTranscript_RetriesThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, open := newTranscript(t, "OVERRIDE", bothDestinations())
		store.failures = []error{aws.Errorf("ThrottlingException", "Rate exceeded for the log group.")}
		require.NoError(t, record(t, open, "text"))
		assert.Len(t, store.lines["audit"], 2)
		assert.Empty(t, store.audited)
	})
}

// recordDuringOutage prints a line every second for two minutes. CloudWatch Logs is unavailable at first.
func recordDuringOutage(t *testing.T, outage time.Duration) *transcriptStore {
	store, open := newTranscript(t, "", nil)
	store.failures = slices.Repeat([]error{aws.Unavailable("try again")}, int(outage/transcriptFlush))
	w, err := open(t.Context(), func() {})
	require.NoError(t, err)
	for range 120 {
		began := time.Now()
		_, err := io.WriteString(w, "text\n")
		assert.NoError(t, err)
		assert.Zero(t, time.Since(began), "the output does not wait")
		<-time.After(time.Second)
	}
	require.NoError(t, w.Close())
	return store
}

func TestTranscript_LogsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := recordDuringOutage(t, 40*time.Second)
		assert.Len(t, store.lines["app"], 1+120)
		assert.Empty(t, store.audited)

		store = recordDuringOutage(t, 90*time.Second)
		assert.Equal(t, []string{"SessionNotRecorded"}, store.audited)
	})
}

func TestTranscript_BucketFailsDuringSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, open := newTranscript(t, "OVERRIDE", &api.ExecuteCommandLogConfiguration{S3BucketName: new("b")})
		session, end := context.WithCancel(t.Context())
		defer end()
		w, err := open(session, end)
		require.NoError(t, err)
		printAndWait := func(text string) {
			_, err := io.WriteString(w, text)
			assert.NoError(t, err)
			<-time.After(transcriptCheckpoint + transcriptFlush)
			synctest.Wait()
		}
		printAndWait("first")
		assert.Contains(t, string(store.objects["s1.log"]), "first")

		store.putFailure = aws.Unavailable("try again")
		printAndWait("second")
		store.putFailure = nil
		printAndWait("")
		assert.Contains(t, string(store.objects["s1.log"]), "firstsecond")
		assert.Empty(t, store.audited, "nothing is lost")

		store.putFailure = aws.Errorf("AccessDenied", "no")
		printAndWait("third")
		assert.Equal(t, []string{"SessionNotRecorded"}, store.audited)
		printAndWait("fourth")
		assert.NoError(t, session.Err())
		assert.ErrorContains(t, w.Close(), "incomplete in bucket b: AccessDenied")
	})
}

func TestTranscript_DeniedFromTheStart(t *testing.T) {
	denied := aws.Errorf("AccessDeniedException", "no")
	store, open := newTranscript(t, "OVERRIDE", bothDestinations())
	store.failures = []error{denied}
	assert.ErrorContains(t, record(t, open, "text"), "incomplete in log group audit: AccessDeniedException")
	assert.Contains(t, string(store.objects["exec/s1.log"]), "text")
	assert.Equal(t, []string{"SessionNotRecorded"}, store.audited)

	store, open = newTranscript(t, "OVERRIDE", bothDestinations())
	store.failures = []error{denied}
	store.auditFailure = io.ErrShortWrite
	_, err := open(t.Context(), func() {})
	assert.ErrorContains(t, err, "the audit log also failed")

	store, open = newTranscript(t, "DEFAULT", nil)
	store.failures = []error{denied}
	store.auditFailure = io.ErrShortWrite
	assert.NoError(t, record(t, open, "text"), "most task roles may not write logs")
	assert.Equal(t, []string{"SessionNotRecorded"}, store.audited)
}

// quietCommand prints one line once its log group denies writes, and then runs until it is killed.
type quietCommand struct {
	machinesapi.Streams
	store *transcriptStore
}

func (c quietCommand) Run(ctx context.Context, _, _ string, p machinesapi.Process) (int, error) {
	c.store.failures = []error{aws.Errorf("AccessDeniedException", "no")}
	if _, err := io.WriteString(p.Stdout, "text\n"); err != nil {
		return 0, err
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

func TestTranscript_UnauditedFailureEndsQuietSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, open := newTranscript(t, "OVERRIDE", bothDestinations())
		store.auditFailure = io.ErrShortWrite
		relay := sessionapi.Relay{Tickets: sessionapi.NewTickets("n1"), Fleet: quietCommand{store: store}}
		token, err := relay.Tickets.Issue(sessionapi.Ticket{Session: "s1", Account: tenant, Transcript: open})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*transcriptFlush)
		defer cancel()
		_, err = relay.Run(ctx, tenant, relay.Tickets.Redeem(token).Stream, machinesapi.Process{})
		assert.ErrorContains(t, err, "incomplete in log group audit: AccessDeniedException")
		assert.Contains(t, string(store.objects["exec/s1.log"]), "text")
		assert.ErrorContains(t, err, "the audit log also failed")
	})
}

func TestTranscript_Settings(t *testing.T) {
	_, open := newTranscript(t, "NONE", nil)
	assert.Nil(t, open)

	to := bothDestinations()
	to.CloudWatchEncryptionEnabled = new(true)
	_, open = newTranscript(t, "OVERRIDE", to)
	_, err := open(t.Context(), func() {})
	assert.ErrorContains(t, err, "has no KMS key")
}

func TestTranscript_NoTaskRole(t *testing.T) {
	config := &api.ExecuteCommandConfiguration{Logging: new("OVERRIDE"), LogConfiguration: bothDestinations()}
	c := &cluster{Configuration: &api.ClusterConfiguration{ExecuteCommandConfiguration: config}}
	d := &api.TaskDefinition{ContainerDefinitions: []api.ContainerDefinition{{Name: new("main")}}}
	open := new(Service).transcriptOf(c, &task{}, d, execSession{container: "main"})
	require.NotNil(t, open, "the session must not run unrecorded")
	_, err := open(t.Context(), func() {})
	assert.ErrorContains(t, err, "the task has no role")
}
