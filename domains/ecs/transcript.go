package ecs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

const (
	// transcriptFlush is the longest time that complete lines wait for CloudWatch Logs.
	transcriptFlush = 2 * time.Second
	// transcriptAttempts are made at each write, transcriptRetry apart, before a destination is given up.
	transcriptAttempts = 3
	transcriptRetry    = time.Second
	auditTimeout       = 5 * time.Second
)

// destination buffers a bounded part of a transcript, and stores it.
type destination interface {
	// check returns an error if the destination must not be used, because it lacks the required encryption.
	check(ctx context.Context) error
	write(ctx context.Context, output []byte) error
	// begin stores the first line, so that a denial is audited before the command runs.
	begin(ctx context.Context) error
	// flush stores what may not wait. With last, it stores everything.
	flush(ctx context.Context, last bool) error
	String() string
}

// transcript copies the output of an ExecuteCommand session to its destinations. As on AWS, a destination that fails
// does not end the session. The gap is audited instead.
type transcript struct {
	log *slog.Logger
	// requested means that the cluster has asked for transcripts. Failures are then reported to the client, and end
	// the session if they cannot be audited. Otherwise they are expected: few task roles may write to their
	// container's log group.
	requested bool
	end       func()
	// audit records the session's first failure.
	audit func() error
	// each calls do for every destination, with a context that outlasts the session.
	each func(do func(context.Context, destination) error)
	stop func()

	mu           sync.Mutex
	destinations []destination
	failures     []error
	// ended is set once the session has been ended for a failure that could not be audited.
	ended bool
}

// transcriptOf returns the way to record a session in a container, or nil if its cluster wants none.
func (s *Service) transcriptOf(c *cluster, t *task, d *api.TaskDefinition,
	session execSession) sessionapi.OpenTranscript {
	role := s.deps.Host.Client(aws.Identity{
		Service:     servicePrincipal,
		SourceARN:   t.arn(),
		Role:        value(d.TaskRoleArn),
		SessionName: t.ID,
	})
	config := value(value(c.Configuration).ExecuteCommandConfiguration)
	var to api.ExecuteCommandLogConfiguration
	override := value(config.Logging) == api.ExecuteCommandLoggingOverride
	container := containerOf(d, &session.container)
	switch {
	case d.TaskRoleArn == nil && override: // a task of an earlier revision than the one that enabled ExecuteCommand
		return func(context.Context, func()) (io.WriteCloser, error) {
			return nil, errors.New("cannot start the session: the task has no role to write the transcript with")
		}
	case d.TaskRoleArn == nil: // the client would act as the service
		return nil
	case override:
		to = value(config.LogConfiguration)
	case value(config.Logging) != api.ExecuteCommandLoggingNONE && usesAWSLogs(container):
		to.CloudWatchLogGroupName = new(container.LogConfiguration.Options["awslogs-group"])
	}
	destinations := destinationsOf(role, to, session.id)
	if len(destinations) == 0 {
		return nil
	}
	log := s.deps.Host.Log.With("account", t.Account, "session", session.id)
	return func(ctx context.Context, end func()) (io.WriteCloser, error) {
		lasting := context.WithoutCancel(ctx)
		out := &transcript{log: log, requested: override, end: end, destinations: destinations}
		out.audit = sync.OnceValue(func() error { return s.auditTranscriptFailure(lasting, t, session) })
		for _, one := range destinations {
			if err := one.check(ctx); err != nil {
				return nil, fmt.Errorf("cannot start the session: %s: %s", one, explainTranscriptError(err))
			}
		}
		out.start(lasting)
		_, err := fmt.Fprintf(out, "Session %s started at %s by %s in container %s of %s: %q\r\n", session.id,
			time.Now().UTC().Format(time.RFC3339), session.caller, session.container, t.arn(), session.command)
		if err == nil && override {
			out.each(func(ctx context.Context, d destination) error { return d.begin(ctx) })
			err = out.fatalError()
		}
		if err != nil {
			out.stop()
			return nil, fmt.Errorf("cannot start the session: %w", err)
		}
		return out, nil
	}
}

// auditTranscriptFailure records that a session's transcript is incomplete.
func (s *Service) auditTranscriptFailure(ctx context.Context, t *task, session execSession) error {
	if s.deps.Audit == nil {
		return nil
	}
	event := auditlog.Event{
		ID:        uuidOf(session.id),
		Time:      time.Now().UTC(),
		Account:   t.Account,
		Region:    t.Region,
		Principal: session.caller,
		InvokedBy: servicePrincipal,
		SourceARN: t.arn(),
		Service:   signingName,
		Action:    "WriteSessionTranscript",
		Resources: []string{t.arn(), session.id},
		Code:      "SessionNotRecorded",
	}
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	err := s.deps.Audit(ctx, event)
	if err != nil {
		s.deps.Host.Log.Error("cannot write an event to the audit log", "event", event, "error", err)
	}
	return err
}

// execSession describes a session in the first line of its transcript.
type execSession struct{ id, caller, container, command string }

func destinationsOf(role aws.Client, to api.ExecuteCommandLogConfiguration, session string) (all []destination) {
	if group := value(to.CloudWatchLogGroupName); group != "" {
		all = append(all, &logStream{
			client:    role,
			group:     group,
			name:      session,
			encrypted: value(to.CloudWatchEncryptionEnabled),
		})
	}
	if bucket := value(to.S3BucketName); bucket != "" {
		all = append(all, &logObjects{
			client:    role,
			bucket:    bucket,
			stem:      path.Join("/", value(to.S3KeyPrefix), session)[1:],
			encrypted: value(to.S3EncryptionEnabled),
		})
	}
	return all
}

// start flushes periodically until Close.
func (t *transcript) start(ctx context.Context) {
	t.each = func(do func(context.Context, destination) error) { t.tryEach(ctx, do) }
	closed := make(chan struct{})
	var flusher sync.WaitGroup
	flusher.Go(func() {
		for tick := time.Tick(transcriptFlush); ; {
			select {
			case <-closed:
				return
			case <-tick:
				t.each(func(ctx context.Context, d destination) error { return d.flush(ctx, false) })
			}
		}
	})
	t.stop = func() {
		close(closed)
		flusher.Wait()
	}
}

// tryEach calls do for every destination, and gives up those for which it fails.
func (t *transcript) tryEach(ctx context.Context, do func(context.Context, destination) error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var working []destination
	for _, d := range t.destinations {
		err := do(ctx, d)
		if err == nil {
			working = append(working, d)
			continue
		}
		auditErr := t.audit()
		if !t.requested {
			continue
		}
		t.log.Warn("cannot store the transcript of a session", "destination", d.String(), "error", err)
		reason := explainTranscriptError(err)
		t.failures = append(t.failures, fmt.Errorf("the transcript is missing or incomplete in %s: %s", d, reason))
		if auditErr != nil && !t.ended {
			t.ended = true
			t.failures = append(t.failures, errors.New("the session was ended because the audit log also failed"))
			t.end()
		}
	}
	t.destinations = working
}

// fatalError returns why the session must not continue, or nil.
func (t *transcript) fatalError() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		return nil
	}
	return errors.Join(t.failures...)
}

// Write implements io.Writer. It blocks while a full buffer is stored, which slows the command down.
func (t *transcript) Write(output []byte) (int, error) {
	t.each(func(ctx context.Context, d destination) error { return d.write(ctx, output) })
	if err := t.fatalError(); err != nil {
		return 0, err
	}
	return len(output), nil
}

// Close stores the rest, and reports the destinations that do not have the whole transcript.
func (t *transcript) Close() error {
	t.stop()
	t.each(func(ctx context.Context, d destination) error { return d.flush(ctx, true) })
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Join(t.failures...)
}

// explainTranscriptError returns a reason that the client may see.
func explainTranscriptError(err error) string {
	if errors.Is(err, stsapi.ErrNotTrusted) {
		return "ECS cannot assume the task role"
	}
	if r := refusal(err); r != nil {
		return r.Code + ": " + r.Message
	}
	return "the service is unavailable"
}

// retryTranscript repeats a call that may succeed later.
func retryTranscript(call func() error) error {
	for attempt := 1; ; attempt++ {
		err := call()
		if err == nil || !isTransient(err) || attempt == transcriptAttempts {
			return err
		}
		time.Sleep(transcriptRetry)
	}
}

// isTransient reports whether a destination is unavailable or throttles its clients.
func isTransient(err error) bool {
	if r := refusal(err); r != nil {
		return r.Status == http.StatusTooManyRequests || strings.HasPrefix(r.Code, "Throttling")
	}
	return !errors.Is(err, stsapi.ErrNotTrusted)
}
