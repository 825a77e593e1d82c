package cloudtrail

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
)

const (
	servicePrincipal = "cloudtrail.amazonaws.com"
	logFolder        = "CloudTrail"
	digestFolder     = "CloudTrail-Digest"
)

// errorCode returns what a tenant may learn of an error, and "" for nil.
func errorCode(err error) string {
	refusal, ok := errors.AsType[*aws.Error](err)
	switch {
	case err == nil:
		return ""
	case ok:
		return refusal.Code
	case errors.Is(err, stsapi.ErrNotTrusted):
		return "AccessDenied"
	}
	return "InternalError"
}

// isRefusal reports whether an error comes from the tenant's configuration.
func isRefusal(err error) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && refusal.Status < http.StatusInternalServerError || errors.Is(err, stsapi.ErrNotTrusted)
}

func (s *Service) asService(t *trail) aws.Client {
	as := aws.Identity{Service: servicePrincipal, Account: t.Account, SourceARN: s.arnOf(t), NeedsPolicy: true}
	return s.host.Client(as)
}

func (s *Service) asRole(t *trail) aws.Client {
	return s.host.Client(aws.Identity{
		Service:     servicePrincipal,
		Account:     t.Account,
		SourceARN:   s.arnOf(t),
		Role:        t.Settings.LogsRole,
		SessionName: "CloudTrail",
	})
}

func folderOf(t *trail, folder string) string {
	path := "AWSLogs/" + t.Account + "/" + folder + "/"
	if t.Settings.Prefix == "" {
		return path
	}
	return t.Settings.Prefix + "/" + path
}

// objectKey returns the key of a log file or a digest, whose names differ in their last part.
func (s *Service) objectKey(t *trail, folder string, at time.Time, last string) string {
	name := strings.Join([]string{t.Account, folder, s.host.Region, last}, "_")
	return folderOf(t, folder) + s.host.Region + at.Format("/2006/01/02/") + name + ".json.gz"
}

// putObject stores a compressed JSON document, or an empty object for nil.
func (s *Service) putObject(
	ctx context.Context, t *trail, key string, document []byte, metadata map[string]string,
) (*s3.PutObjectOutput, error) {
	var body bytes.Buffer
	in := &s3.PutObjectRequest{
		Bucket:   new(t.Settings.Bucket),
		Key:      &key,
		Body:     io.NopCloser(&body),
		ACL:      new("bucket-owner-full-control"),
		Metadata: metadata,
	}
	if document != nil {
		compressor := gzip.NewWriter(&body)
		_, _ = compressor.Write(document) // a buffer does not fail
		_ = compressor.Close()
		in.ContentType = new("application/json")
		in.ContentEncoding = new("gzip")
	}
	in.ContentLength = new(int64(body.Len()))
	if t.Settings.KMSKey != "" {
		pairs, _ := json.Marshal(map[string]string{"aws:cloudtrail:arn": s.arnOf(t)}) // strings always encode
		in.ServerSideEncryption = new("aws:kms")
		in.SSEKMSKeyId = new(t.Settings.KMSKey)
		in.SSEKMSEncryptionContext = new(base64.StdEncoding.EncodeToString(pairs))
	}
	return aws.Invoke[s3.PutObjectOutput](ctx, s.asService(t), s3.Service, s3.OpPutObject, in)
}

func (s *Service) putLogFile(ctx context.Context, t *trail, b *batch) (logFile, error) {
	now := time.Now().UTC()
	document := []byte(`{"Records":[` + strings.Join(b.records, ",") + "]}")
	file := logFile{
		Bucket:    t.Settings.Bucket,
		Key:       s.objectKey(t, logFolder, now, now.Format("20060102T1504Z_")+rand.Text()[:16]),
		Hash:      hashOf(document),
		Algorithm: hashAlgorithm,
		Newest:    b.newest,
		Oldest:    b.oldest,
	}
	_, err := s.putObject(ctx, t, file.Key, document, nil)
	return file, err
}

// logGroupOf returns the name of a trail's log group, or "" unless its ARN is one of the same account and region.
func (s *Service) logGroupOf(t *trail) string {
	name, ok := strings.CutPrefix(t.Settings.LogGroupARN, "arn:aws:logs:"+s.host.Region+":"+t.Account+":log-group:")
	if !ok {
		return ""
	}
	return strings.TrimSuffix(name, ":*")
}

func (s *Service) logStreamOf(t *trail) string { return t.Account + "_CloudTrail_" + s.host.Region }

func (s *Service) createLogStream(ctx context.Context, t *trail) error {
	in := &logs.CreateLogStreamRequest{LogGroupName: new(s.logGroupOf(t)), LogStreamName: new(s.logStreamOf(t))}
	_, err := s.asRole(t).Call(ctx, logs.Service, logs.OpCreateLogStream, in)
	if errorCode(err) == logs.CodeResourceAlreadyExistsException {
		return nil
	}
	return err
}

func (s *Service) putLogEvents(ctx context.Context, t *trail, b *batch) error {
	in := &logs.PutLogEventsRequest{LogGroupName: new(s.logGroupOf(t)), LogStreamName: new(s.logStreamOf(t))}
	now := time.Now().UnixMilli() // Logs would reject the time of an event that has waited for long
	for _, text := range b.records {
		in.LogEvents = append(in.LogEvents, logs.InputLogEvent{Message: &text, Timestamp: &now})
	}
	_, err := s.asRole(t).Call(ctx, logs.Service, logs.OpPutLogEvents, in)
	if errorCode(err) != logs.CodeResourceNotFoundException {
		return err
	}
	if err := s.createLogStream(ctx, t); err != nil {
		return err
	}
	_, err = s.asRole(t).Call(ctx, logs.Service, logs.OpPutLogEvents, in)
	return err
}

func (s *Service) topicARN(t *trail) string {
	topic := t.Settings.Topic
	if topic == "" || strings.HasPrefix(topic, "arn:") {
		return topic
	}
	return aws.ARN{Service: sns.Service, Region: s.host.Region, Account: t.Account, Resource: topic}.String()
}

func (s *Service) publish(ctx context.Context, t *trail, message string) error {
	in := &sns.PublishInput{TopicArn: new(s.topicARN(t)), Message: &message}
	_, err := s.asService(t).Call(ctx, sns.Service, sns.OpPublish, in)
	return err
}
