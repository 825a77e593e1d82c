package faults

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	// writesWithin is how soon after a node's loss every write must work again.
	writesWithin = 3 * time.Second
	// A write counts as disturbed if it fails or takes longer than slowWrite.
	slowWrite  = time.Second
	writeEvery = 400 * time.Millisecond
	// observeFor covers the timeouts that can disturb writes a second time.
	observeFor = 25 * time.Second
)

// write sends one request, with a name that no other has.
type write func(ctx context.Context, name string) error

func failure[T any](_ T, err error) error { return err }

// writesOf returns a write for each way in which the services store data.
func writesOf(t *testing.T, n *cloud.Node, prefix string) map[string]write {
	session := n.Session().Copy(aws.NewConfig().WithMaxRetries(0).WithS3ForcePathStyle(true))
	objects, logs, keys := s3.New(session), cloudwatchlogs.New(session), kms.New(session)
	zones, network := route53.New(session), ec2.New(session)
	require.NoError(t, failure(objects.CreateBucket(&s3.CreateBucketInput{Bucket: &prefix})))
	require.NoError(t, failure(logs.CreateLogGroup(&cloudwatchlogs.CreateLogGroupInput{LogGroupName: &prefix})))
	stream := &cloudwatchlogs.CreateLogStreamInput{LogGroupName: &prefix, LogStreamName: &prefix}
	require.NoError(t, failure(logs.CreateLogStream(stream)))
	key, err := keys.CreateKey(nil)
	require.NoError(t, err)
	creation := &route53.CreateHostedZoneInput{Name: new(prefix + ".test"), CallerReference: &prefix}
	zone, err := zones.CreateHostedZone(creation)
	require.NoError(t, err)
	put := func(size int) write {
		return func(ctx context.Context, name string) error {
			body := strings.NewReader(strings.Repeat("x", size))
			in := &s3.PutObjectInput{Bucket: &prefix, Key: &name, Body: body}
			return failure(objects.PutObjectWithContext(ctx, in))
		}
	}
	return map[string]write{
		"s3:PutObject (small)": put(10),
		"s3:PutObject":         put(200_000),
		"s3:PutObject, s3:DeleteObject": func(ctx context.Context, name string) error {
			if err := put(200_000)(ctx, name); err != nil {
				return err
			}
			return failure(objects.DeleteObjectWithContext(ctx, &s3.DeleteObjectInput{Bucket: &prefix, Key: &name}))
		},
		"ssm:PutParameter": func(ctx context.Context, name string) error {
			in := &ssm.PutParameterInput{Name: &name, Value: &name, Type: new("String")}
			return failure(ssm.New(session).PutParameterWithContext(ctx, in))
		},
		"secretsmanager:CreateSecret": func(ctx context.Context, name string) error {
			in := &secretsmanager.CreateSecretInput{Name: &name, SecretString: &name}
			return failure(secretsmanager.New(session).CreateSecretWithContext(ctx, in))
		},
		"iam:CreateUser": func(ctx context.Context, name string) error {
			return failure(iam.New(session).CreateUserWithContext(ctx, &iam.CreateUserInput{UserName: &name}))
		},
		"ec2:CreateSecurityGroup": func(ctx context.Context, name string) error {
			in := &ec2.CreateSecurityGroupInput{GroupName: &name, Description: &name}
			return failure(network.CreateSecurityGroupWithContext(ctx, in))
		},
		"ecs:CreateCluster": func(ctx context.Context, name string) error {
			return failure(ecs.New(session).CreateClusterWithContext(ctx, &ecs.CreateClusterInput{ClusterName: &name}))
		},
		"kms:TagResource": func(ctx context.Context, name string) error {
			tags := []*kms.Tag{{TagKey: &prefix, TagValue: &name}}
			in := &kms.TagResourceInput{KeyId: key.KeyMetadata.KeyId, Tags: tags}
			return failure(keys.TagResourceWithContext(ctx, in))
		},
		"logs:PutLogEvents": func(ctx context.Context, name string) error {
			events := []*cloudwatchlogs.InputLogEvent{{Message: &name, Timestamp: new(time.Now().UnixMilli())}}
			in := &cloudwatchlogs.PutLogEventsInput{LogGroupName: &prefix, LogStreamName: &prefix, LogEvents: events}
			return failure(logs.PutLogEventsWithContext(ctx, in))
		},
		"route53:ChangeResourceRecordSets": func(ctx context.Context, name string) error {
			set := &route53.ResourceRecordSet{
				Name: new(name + "." + *zone.HostedZone.Name), Type: new("A"), TTL: new(int64(60)),
				ResourceRecords: []*route53.ResourceRecord{{Value: new("192.0.2.1")}},
			}
			batch := &route53.ChangeBatch{Changes: []*route53.Change{{Action: new("UPSERT"), ResourceRecordSet: set}}}
			in := &route53.ChangeResourceRecordSetsInput{HostedZoneId: zone.HostedZone.Id, ChangeBatch: batch}
			return failure(zones.ChangeResourceRecordSetsWithContext(ctx, in))
		},
	}
}

// disturbance is the write of one kind that was the last to fail or to be slow.
type disturbance struct {
	began, ended time.Duration // since the loss
	err          error
}

// TestWritesResume loses each node in turn, so one of them leads most streams and holds the leases. The client does
// not retry, and sends its requests without waiting for earlier ones.
func TestWritesResume(t *testing.T) {
	testkit.RequireFull(t)
	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Nodes: 3})
	for lost := range lab.Nodes {
		awaitReplicas(t, lab.Nodes[lost])
		writes := map[string]write{}
		for i, n := range lab.Nodes {
			if i == lost {
				continue
			}
			for kind, w := range writesOf(t, n, fmt.Sprintf("round%d-%s", lost, n.Name())) {
				require.NoError(t, w(t.Context(), fmt.Sprintf("first%d-%s", lost, n.Name())), kind)
				writes[kind+" on "+n.Name()] = w
			}
		}
		lab.Hosts[lost].Unplug()
		loss := time.Now()
		lab.Nodes[lost].Kill()
		last := observeWrites(t.Context(), writes, loss)
		for _, kind := range slices.Sorted(maps.Keys(last)) {
			d := last[kind]
			t.Logf("n%d lost: %s: %.1f s to %.1f s: %v", lost+1, kind, d.began.Seconds(), d.ended.Seconds(), d.err)
			if d.ended > writesWithin {
				t.Errorf("%s was disturbed for more than %v", kind, writesWithin)
			}
		}
		lab.PowerOn(lost)
	}
}

func observeWrites(ctx context.Context, writes map[string]write, loss time.Time) map[string]disturbance {
	var mu sync.Mutex
	last := map[string]disturbance{}
	var requests sync.WaitGroup
	ticker := time.NewTicker(writeEvery)
	defer ticker.Stop()
	for serial := 0; time.Since(loss) < observeFor; <-ticker.C {
		for kind, w := range writes {
			serial++
			name := fmt.Sprintf("w%d-%d", loss.Unix(), serial)
			requests.Go(func() {
				began := time.Since(loss)
				err := w(ctx, name)
				ended := time.Since(loss)
				mu.Lock()
				defer mu.Unlock()
				if (err != nil || ended-began > slowWrite) && ended > last[kind].ended {
					last[kind] = disturbance{began, ended, err}
				}
			})
		}
	}
	requests.Wait()
	return last
}

// awaitReplicas waits until every bucket has all its replicas.
func awaitReplicas(t *testing.T, n *cloud.Node) {
	t.Helper()
	awaitSlowly(t, func() (bool, string) {
		r := n.Spinifex("bucket", "audit")
		return r.Status == 0, r.Stdout + r.Stderr
	})
}
