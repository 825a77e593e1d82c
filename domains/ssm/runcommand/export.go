package runcommand

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	maxExportBytes = 64 << 20 // of each stream
	logEventBytes  = 200 << 10
	// exportTimeout bounds all copies of an invocation together.
	exportTimeout = 15 * time.Minute
)

func (c *command) folder(instance string) string {
	return path.Join("/", c.KeyPrefix, c.ID, instance, "awsrunShellScript")[1:]
}

func (c *command) objectKey(instance, stream string) string {
	return c.folder(instance) + "/0.awsrunShellScript/" + stream
}

func (s *Service) outputURL(c *command, i *invocation, stream string) *string {
	if c.Bucket == "" {
		return new("")
	}
	address := url.URL{
		Scheme: "https",
		Host:   "s3." + s.host.Region + "." + s.host.BaseDomain,
		Path:   c.Bucket + "/" + c.objectKey(i.Instance, stream),
	}
	return new(address.String())
}

// export copies the output to S3 and CloudWatch Logs with the instance's role, as AWS's agent does. The user may see
// its error.
func (s *Service) export(ctx context.Context, t target, c *command, instance *ec2api.Instance, r report) error {
	if c.Bucket == "" && !c.ToLogs {
		return nil
	}
	if instance.Profile == nil {
		return errors.New("the instance has no role")
	}
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	var role aws.Client
	err := untilAvailable(ctx, func() (err error) {
		role, err = s.roleOf(ctx, instance)
		return err
	})
	if err != nil {
		return s.publicError(t, err)
	}
	var failures []error
	for stream, size := range map[string]int64{stdout: r.stdoutSize, stderr: r.stderrSize} {
		if size > maxExportBytes {
			size = maxExportBytes
			failures = append(failures, fmt.Errorf("%s was cut at %d MiB", stream, size>>20))
		}
		if size > 0 && c.Bucket != "" {
			put := func(body io.Reader) error {
				_, err := role.Call(ctx, s3.Service, s3.OpPutObject, &s3.PutObjectRequest{
					Bucket:        new(c.Bucket),
					Key:           new(c.objectKey(t.instance, stream)),
					Body:          io.NopCloser(body),
					ContentLength: &size,
					ContentType:   new("text/plain"),
				})
				return err
			}
			err := untilAvailable(ctx, func() error { return s.pipe(ctx, t, stream, size, put) })
			failures = append(failures, s.publicError(t, err))
		}
		if size > 0 && c.ToLogs {
			err := s.pipe(ctx, t, stream, size, func(body io.Reader) error {
				name := path.Join(c.ID, t.instance, "aws-runShellScript", stream)
				return writeLog(ctx, role, cmp.Or(c.LogGroup, "/aws/ssm/"+document), name, body)
			})
			failures = append(failures, s.publicError(t, err))
		}
	}
	return errors.Join(failures...)
}

// untilAvailable repeats a step while the store is unavailable, because the guest's output is deleted after the export.
func untilAvailable(ctx context.Context, step func() error) error {
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: 10 * time.Second}
	for failures := 0; ; failures++ {
		err := step()
		if !errors.Is(err, kvsync.ErrUnavailable) || retry.Sleep(ctx, backoff.Delay(failures)) != nil {
			return err
		}
	}
}

func (s *Service) publicError(t target, err error) error {
	if refusal, ok := errors.AsType[*aws.Error](err); ok {
		return errors.New(refusal.Code + ": " + refusal.Message)
	}
	if err == nil || errors.Is(err, stsapi.ErrNotTrusted) {
		return err
	}
	s.host.Log.Warn("cannot export a command's output", "command", t.command, "instance", t.instance, "error", err)
	return errors.New("the instance or the destination is unavailable")
}

func (s *Service) roleOf(ctx context.Context, i *ec2api.Instance) (aws.Client, error) {
	own := s.host.Client(aws.Identity{Service: servicePrincipal, Account: i.Account})
	request := &iam.GetInstanceProfileRequest{InstanceProfileName: new(path.Base(i.Profile.ARN))}
	out, err := aws.Invoke[iam.GetInstanceProfileResponse](ctx, own, iam.Service, iam.OpGetInstanceProfile, request)
	if err != nil {
		return aws.Client{}, err
	}
	profile := out.InstanceProfile
	if *profile.InstanceProfileId != i.Profile.ProfileID || len(profile.Roles) == 0 {
		return aws.Client{}, aws.Errorf(api.CodeInvalidRole, "The instance has no role.")
	}
	return s.host.Client(aws.Identity{
		Service:     "ec2.amazonaws.com",
		SourceARN:   instanceARN(s.host.Region, i.Account, i.ID),
		Role:        *profile.Roles[0].Arn,
		SessionName: i.ID,
	}), nil
}

// pipe passes the first bytes of a stream to store, without holding them in memory.
func (s *Service) pipe(ctx context.Context, t target, stream string, size int64, store func(io.Reader) error) error {
	r, w := io.Pipe()
	var reading sync.WaitGroup
	reading.Go(func() { w.CloseWithError(s.runVerb(ctx, t, nil, w, "output", stream, fmt.Sprint(size))) })
	err := store(io.LimitReader(r, size))
	_ = r.Close()
	reading.Wait()
	return err
}

func writeLog(ctx context.Context, role aws.Client, group, stream string, body io.Reader) error {
	call := func(operation string, in any) error {
		return untilAvailable(ctx, func() error {
			_, err := role.Call(ctx, logs.Service, operation, in)
			return err
		})
	}
	// The group may exist although the role cannot create it, and the stream exists after a crash.
	_ = call(logs.OpCreateLogGroup, &logs.CreateLogGroupRequest{LogGroupName: &group})
	createErr := call(logs.OpCreateLogStream,
		&logs.CreateLogStreamRequest{LogGroupName: &group, LogStreamName: &stream})
	chunks := bufio.NewScanner(body)
	chunks.Buffer(nil, logEventBytes)
	chunks.Split(splitEvents)
	for chunks.Scan() {
		event := logs.InputLogEvent{
			Message:   new(strings.ToValidUTF8(chunks.Text(), "?")),
			Timestamp: new(time.Now().UnixMilli()),
		}
		err := call(logs.OpPutLogEvents, &logs.PutLogEventsRequest{
			LogGroupName: &group, LogStreamName: &stream, LogEvents: []logs.InputLogEvent{event},
		})
		if err != nil {
			return cmp.Or(createErr, err)
		}
	}
	return chunks.Err()
}

// splitEvents is a bufio.SplitFunc that yields as many whole lines as fit in a log event.
func splitEvents(data []byte, atEOF bool) (int, []byte, error) {
	if len(data) == 0 || !atEOF && len(data) < logEventBytes {
		return 0, nil, nil
	}
	if end := bytes.LastIndexByte(data, '\n'); !atEOF && end >= 0 {
		data = data[:end+1]
	}
	return len(data), data, nil
}
