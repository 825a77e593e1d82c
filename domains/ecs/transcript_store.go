package ecs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	logs "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	s3types "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

const (
	// maxTranscriptLine is the length at which a line continues in another log event.
	maxTranscriptLine = 32 << 10
	// transcriptBatch is the size, with each event's overhead, at which events are sent. It keeps a batch within
	// both limits of PutLogEvents.
	transcriptBatch = 256 << 10
	// transcriptOutage is how long lines wait for unavailable CloudWatch Logs. It outlasts a failover. It is limited
	// because each attempt holds up the session's output.
	transcriptOutage = time.Minute
	// transcriptObject is the size at which a transcript continues in another object.
	transcriptObject = 4 << 20
	// transcriptCheckpoint is how long output waits for S3. Each checkpoint rewrites the unfinished object.
	transcriptCheckpoint = 30 * time.Second
)

// logStream stores a transcript in CloudWatch Logs, one event for each line.
type logStream struct {
	client      aws.Client
	group, name string
	encrypted   bool

	created bool
	line    []byte
	events  []logs.InputLogEvent
	size    int
	// latest keeps the timestamps in order if the clock is set back.
	latest int64
	// failingSince is the time of the first checkpoint that could not store the events, or zero.
	failingSince time.Time
}

// String implements fmt.Stringer.
func (s *logStream) String() string { return "log group " + s.group }

func (s *logStream) check(ctx context.Context) error {
	if !s.encrypted {
		return nil
	}
	// Names are listed in order, so the group itself comes first.
	request := &logs.DescribeLogGroupsRequest{LogGroupNamePrefix: &s.group, Limit: new(int32(1))}
	out, err := aws.Invoke[logs.DescribeLogGroupsResponse](
		ctx, s.client, logs.Service, logs.OpDescribeLogGroups, request)
	if err != nil {
		return err
	}
	if len(out.LogGroups) == 0 || *out.LogGroups[0].LogGroupName != s.group || out.LogGroups[0].KmsKeyId == nil {
		return invalid("cloudWatchEncryptionEnabled is set, but the log group does not exist or has no KMS key.")
	}
	return nil
}

func (s *logStream) begin(ctx context.Context) error { return s.flush(ctx, false) }

func (s *logStream) write(ctx context.Context, output []byte) error {
	for _, b := range output {
		if b != '\n' {
			s.line = append(s.line, b)
		}
		if b == '\n' || len(s.line) == maxTranscriptLine {
			s.endLine()
		}
		if s.size >= transcriptBatch {
			if err := s.store(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *logStream) endLine() {
	message := strings.ToValidUTF8(strings.TrimRight(string(s.line), "\r"), "\uFFFD")
	s.line = s.line[:0]
	if message == "" { // an event cannot be empty
		return
	}
	s.latest = max(s.latest, time.Now().UnixMilli())
	s.events = append(s.events, logs.InputLogEvent{Message: &message, Timestamp: new(s.latest)})
	s.size += len(message) + logsapi.EventOverhead
}

func (s *logStream) flush(ctx context.Context, last bool) error {
	if !last {
		return s.checkpoint(ctx)
	}
	s.endLine()
	return s.store(ctx)
}

// store sends events that cannot wait.
func (s *logStream) store(ctx context.Context) error {
	return retryTranscript(func() error { return s.send(ctx) })
}

// checkpoint tries once, so that the session continues during an outage. The next checkpoint has the events again.
func (s *logStream) checkpoint(ctx context.Context) error {
	began := time.Now()
	err := s.send(ctx)
	if err == nil || !isTransient(err) {
		return err
	}
	if s.failingSince.IsZero() {
		s.failingSince = began
	}
	if time.Since(s.failingSince) < transcriptOutage {
		return nil
	}
	return err
}

func (s *logStream) send(ctx context.Context) error {
	if len(s.events) == 0 {
		return nil
	}
	if !s.created {
		_, err := s.client.Call(ctx, logs.Service, logs.OpCreateLogStream,
			&logs.CreateLogStreamRequest{LogGroupName: new(s.group), LogStreamName: new(s.name)})
		if err != nil && value(refusal(err)).Code != logs.CodeResourceAlreadyExistsException {
			return err
		}
		s.created = true
	}
	_, err := s.client.Call(ctx, logs.Service, logs.OpPutLogEvents,
		&logs.PutLogEventsRequest{LogGroupName: new(s.group), LogStreamName: new(s.name), LogEvents: s.events})
	if err != nil {
		return err
	}
	s.events = nil
	s.size = 0
	s.failingSince = time.Time{}
	return nil
}

// logObjects stores a transcript unchanged in S3: in <stem>.log, and what exceeds that in <stem>.2.log and so on.
type logObjects struct {
	client       aws.Client
	bucket, stem string
	encrypted    bool

	stored int
	buffer []byte
	// unsavedSince is the time of the oldest output that S3 lacks, or zero.
	unsavedSince time.Time
}

// String implements fmt.Stringer.
func (o *logObjects) String() string { return "bucket " + o.bucket }

// check relies on GetBucketEncryption failing for a bucket that does not encrypt new objects.
func (o *logObjects) check(ctx context.Context) error {
	if !o.encrypted {
		return nil
	}
	_, err := o.client.Call(ctx, s3types.Service, s3types.OpGetBucketEncryption,
		&s3types.GetBucketEncryptionRequest{Bucket: new(o.bucket)})
	return err
}

func (o *logObjects) begin(ctx context.Context) error { return o.checkpoint(ctx) }

func (o *logObjects) write(ctx context.Context, output []byte) error {
	for len(output) > 0 {
		n := min(len(output), transcriptObject-len(o.buffer))
		o.buffer = append(o.buffer, output[:n]...)
		output = output[n:]
		if o.unsavedSince.IsZero() {
			o.unsavedSince = time.Now()
		}
		if len(o.buffer) == transcriptObject {
			if err := o.flush(ctx, true); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *logObjects) flush(ctx context.Context, last bool) error {
	if len(o.buffer) == 0 {
		return nil
	}
	if !last {
		if o.unsavedSince.IsZero() || time.Since(o.unsavedSince) < transcriptCheckpoint {
			return nil
		}
		return o.checkpoint(ctx)
	}
	err := retryTranscript(func() error { return o.put(ctx) })
	o.stored++
	o.buffer = nil
	return err
}

// checkpoint stores the unfinished object. It keeps the buffer, so a transient failure loses nothing.
func (o *logObjects) checkpoint(ctx context.Context) error {
	err := o.put(ctx)
	if err != nil && isTransient(err) {
		o.unsavedSince = time.Now()
		return nil
	}
	return err
}

// put writes the buffer to the current object.
func (o *logObjects) put(ctx context.Context) error {
	key := o.stem + ".log"
	if o.stored > 0 {
		key = fmt.Sprintf("%s.%d.log", o.stem, o.stored+1)
	}
	o.unsavedSince = time.Time{}
	_, err := o.client.Call(ctx, s3types.Service, s3types.OpPutObject, &s3types.PutObjectRequest{
		Bucket:        new(o.bucket),
		Key:           &key,
		Body:          io.NopCloser(bytes.NewReader(o.buffer)),
		ContentLength: new(int64(len(o.buffer))),
		ContentType:   new("text/plain"),
	})
	return err
}
