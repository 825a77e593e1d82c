package usage

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	logs "github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// send returns the status and the body of the response to an unsigned request.
func (a tenant) send(client *http.Client, method, path string, header http.Header, body io.Reader) string {
	request := testkit.Must(http.NewRequestWithContext(a.t.Context(), method, a.Endpoint()+path, body))(a.t)
	request.Header = header
	response := testkit.Must(client.Do(request))(a.t)
	defer response.Body.Close()
	return response.Status + " " + string(testkit.Must(io.ReadAll(response.Body))(a.t))
}

func (a tenant) postForm(bucket string, size int) string {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	require.NoError(a.t, form.WriteField("key", "form"))
	a.ok(io.Copy(testkit.Must(form.CreateFormFile("file", "file"))(a.t), zeros(size)))
	require.NoError(a.t, form.Close())
	header := http.Header{"Content-Type": {form.FormDataContentType()}}
	return a.send(a.Session().Config.HTTPClient, "POST", "/"+bucket, header, &body)
}

func testObjects(a tenant) {
	t, client, bucket := a.t, a.s3(), new("photos")
	anonymous := s3.New(a.Session(),
		&aws.Config{S3ForcePathStyle: new(true), Credentials: credentials.AnonymousCredentials})
	stranger := tenant{Node: a.As(t, a.CreateAccount("stranger")), t: t}
	a.ok(client.CreateBucket(&s3.CreateBucketInput{Bucket: bucket}))
	a.ok(client.DeletePublicAccessBlock(&s3.DeletePublicAccessBlockInput{Bucket: bucket}))
	a.ok(client.PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: bucket, Policy: new(`{"Statement":[{"Effect":"Allow",
		"Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/*"}]}`)}))
	require.NoError(t, put(client, *bucket, "a", 1000), "there is no limit by default")
	a.ok(client.PutBucketVersioning(&s3.PutBucketVersioningInput{
		Bucket: bucket, VersioningConfiguration: &s3.VersioningConfiguration{Status: new("Enabled")},
	}))
	start := &s3.CreateMultipartUploadInput{Bucket: bucket, Key: new("parts")}
	upload := testkit.Must(client.CreateMultipartUpload(start))(t)
	source := new("photos/a")
	writes := map[string]func() error{
		"version":   func() error { return put(client, *bucket, "a", 1000) },
		"anonymous": func() error { return put(anonymous, *bucket, "b", 1000) },
		"stranger":  func() error { return put(stranger.s3(), *bucket, "c", 1000) },
		"copy": func() error {
			return errOf(client.CopyObject(&s3.CopyObjectInput{Bucket: bucket, Key: new("d"), CopySource: source}))
		},
		"part": func() error {
			return errOf(client.UploadPart(&s3.UploadPartInput{
				Bucket: bucket, Key: start.Key, UploadId: upload.UploadId, PartNumber: aws.Int64(1), Body: zeros(1000),
			}))
		},
		"copied part": func() error {
			return errOf(client.UploadPartCopy(&s3.UploadPartCopyInput{
				Bucket: bucket, Key: start.Key, UploadId: upload.UploadId, PartNumber: aws.Int64(2), CopySource: source,
			}))
		},
	}
	a.limit("s3.object-bytes", "7500")
	for name, write := range writes {
		require.NoError(t, write(), name)
	}
	for name, write := range writes {
		assert.ErrorContains(t, write(), "QuotaExceeded", name)
	}
	assert.Contains(t, a.postForm(*bucket, 501), "QuotaExceeded")
	assert.Contains(t, a.postForm(*bucket, 500), "204")
	assert.Equal(t, 7500, a.used("s3.object-bytes"))
	assert.Zero(t, stranger.used("s3.object-bytes"))
	assert.Contains(t, a.Spinifex("doctor").Stdout,
		"account "+a.Account+" uses 7.3 KiB of its quota s3.object-bytes of 7.3 KiB; largest: bucket photos")

	a.ok(client.DeleteObject(&s3.DeleteObjectInput{Bucket: bucket, Key: new("b")})) // only adds a marker
	a.ok(client.DeleteObject(&s3.DeleteObjectInput{Bucket: bucket, Key: new("a"), VersionId: new("null")}))
	a.ok(client.AbortMultipartUpload(
		&s3.AbortMultipartUploadInput{Bucket: bucket, Key: start.Key, UploadId: upload.UploadId}))
	assert.Equal(t, 4500, a.used("s3.object-bytes"))
	a.soon(func() error { return put(client, *bucket, "e", 3000) })
	a.command("quota", "unset", a.Account, "s3.object-bytes")
	a.soon(writes["version"])
}

func testImages(a tenant) {
	t, client := a.t, ecr.New(a.Session())
	for _, name := range []string{"web", "api"} {
		a.ok(client.CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: &name}))
	}
	token := testkit.Must(client.GetAuthorizationToken(nil))(t).AuthorizationData[0].AuthorizationToken
	header := http.Header{"Authorization": {"Basic " + *token}}
	digest := func(size int) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(make([]byte, size))) }
	post := func(path string, body io.Reader) string {
		return a.send(client.Config.HTTPClient, "POST", "/v2/"+path, header, body)
	}
	pushUnsized := func(size int) string {
		return post("web/blobs/uploads/?digest="+digest(size), io.MultiReader(zeros(size)))
	}
	manifest := `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","layers":[],
		"config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":3000,"digest":"` + digest(3000) + `"}}`
	tag := func(name, manifest string) error {
		in := &ecr.PutImageInput{RepositoryName: new("web"), ImageTag: &name, ImageManifest: &manifest}
		return errOf(client.PutImage(in))
	}
	a.limit("ecr.image-bytes", fmt.Sprint(3000+len(manifest)))
	assert.Contains(t, pushUnsized(3000), "201 Created")
	assert.Contains(t, pushUnsized(1000), "storage quota ecr.image-bytes")
	assert.Contains(t, post("api/blobs/uploads/?from=web&mount="+digest(3000), nil), "202 Accepted", "not mounted")
	require.NoError(t, tag("first", manifest))
	assert.NoError(t, tag("second", manifest), "a tag needs no room")
	assert.ErrorContains(t, tag("third", manifest+" "), "LimitExceededException")
	assert.Equal(t, 3000+len(manifest), a.peak("images"))

	upload := testkit.Must(client.InitiateLayerUpload(&ecr.InitiateLayerUploadInput{RepositoryName: new("api")}))(t)
	uploadPart := func() error {
		return errOf(client.UploadLayerPart(&ecr.UploadLayerPartInput{
			RepositoryName: new("api"), UploadId: upload.UploadId, LayerPartBlob: make([]byte, 100),
			PartFirstByte: aws.Int64(0), PartLastByte: aws.Int64(99),
		}))
	}
	assert.ErrorContains(t, uploadPart(), "LimitExceededException")
	a.ok(client.DeleteRepository(&ecr.DeleteRepositoryInput{RepositoryName: new("web"), Force: new(true)}))
	a.soon(uploadPart)
	assert.Equal(t, 100, a.used("ecr.image-bytes"))
}

// fill writes until the quota rejects a write with a code.
func (a tenant) fill(code string, write func() error) {
	a.t.Helper()
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		err = write()
	}
	require.ErrorContains(a.t, err, code)
}

func testLogs(a tenant) {
	client := logs.New(a.Session())
	write := func(group string, size int) error {
		noise := make([]byte, size/2)
		rand.Read(noise)
		event := &logs.InputLogEvent{Timestamp: new(time.Now().UnixMilli()), Message: new(fmt.Sprintf("%x", noise))}
		return errOf(client.PutLogEvents(&logs.PutLogEventsInput{
			LogGroupName: &group, LogStreamName: &group, LogEvents: []*logs.InputLogEvent{event},
		}))
	}
	a.limit("logs.event-bytes", "100000")
	for i, group := range []string{"chunks", "journal"} {
		a.ok(client.CreateLogGroup(&logs.CreateLogGroupInput{LogGroupName: &group}))
		a.ok(client.CreateLogStream(&logs.CreateLogStreamInput{LogGroupName: &group, LogStreamName: &group}))
		a.fill("ServiceQuotaExceededException", func() error { return write(group, []int{40_000, 4000}[i]) })
	}
	assert.InDelta(a.t, 95_000, a.peak("logs"), 5000)
	a.ok(client.DeleteLogGroup(&logs.DeleteLogGroupInput{LogGroupName: new("chunks")}))
	a.soon(func() error { return write("journal", 40_000) })
}

func testMessages(a tenant) {
	t, queues, topics := a.t, sqs.New(a.Session()), sns.New(a.Session())
	url := testkit.Must(queues.CreateQueue(&sqs.CreateQueueInput{QueueName: new("jobs")}))(t).QueueUrl
	body := new(strings.Repeat("x", 1000))
	send := func() error {
		return errOf(queues.SendMessage(&sqs.SendMessageInput{QueueUrl: url, MessageBody: body}))
	}
	a.limit("sqs.message-bytes", "20000")
	a.fill("storage quota sqs.message-bytes", send)
	assert.InDelta(t, 19_000, a.used("sqs.message-bytes"), 1000)
	assert.Contains(t, a.Spinifex("doctor").Stdout, "largest: queue jobs")
	received := testkit.Must(queues.ReceiveMessage(&sqs.ReceiveMessageInput{QueueUrl: url}))(t).Messages[0]
	a.ok(queues.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: received.ReceiptHandle}))
	assert.NoError(t, send())

	topic := testkit.Must(topics.CreateTopic(&sns.CreateTopicInput{Name: new("news")}))(t).TopicArn
	target := new("arn:aws:sqs:us-east-1:" + a.Account + ":jobs")
	a.ok(topics.Subscribe(&sns.SubscribeInput{TopicArn: topic, Protocol: new("sqs"), Endpoint: target}))
	a.limit("sqs.delivery-bytes", "500")
	a.fill("storage quota sqs.delivery-bytes", func() error {
		return errOf(topics.Publish(&sns.PublishInput{TopicArn: topic, Message: body}))
	})
}

func testSnapshots(a tenant) {
	t, client := a.t, ec2.New(a.Session())
	a.limit("ec2.snapshot-bytes", "5GiB")
	in := &ec2.CreateVolumeInput{AvailabilityZone: new("us-east-1a"), Size: aws.Int64(2)}
	take := &ec2.CreateSnapshotInput{VolumeId: testkit.Must(client.CreateVolume(in))(t).VolumeId}
	first := testkit.Must(client.CreateSnapshot(take))(t).SnapshotId
	clone := &ec2.CopySnapshotInput{SourceSnapshotId: first, SourceRegion: new("us-east-1"), PresignedUrl: new("-")}
	a.ok(client.CopySnapshot(clone))
	assert.ErrorContains(t, errOf(client.CreateSnapshot(take)), "SnapshotLimitExceeded")
	assert.ErrorContains(t, errOf(client.CopySnapshot(clone)), "SnapshotLimitExceeded")
	assert.Equal(t, 4<<30, a.peak("snapshots"))
	a.ok(client.DeleteSnapshot(&ec2.DeleteSnapshotInput{SnapshotId: first}))
	a.soon(func() error { return errOf(client.CreateSnapshot(take)) })
}
