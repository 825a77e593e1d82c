package s3events

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// binary is the path of spinifex.
var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// runScenario runs a function of testdata/events.py.
func runScenario(t *testing.T, n *cloud.Node, name string) {
	t.Helper()
	const script = `"$(../../../scripts/boto3-python)" testdata/events.py %s %s`
	result := n.Shell(fmt.Sprintf(script, n.Endpoint(), name))
	require.Zero(t, result.Status, result.Stderr)
}

func TestEvents(t *testing.T) {
	n := cloud.Start(t, cloud.Options{Binary: binary})
	t.Run("delivery", func(t *testing.T) {
		for _, name := range []string{"to_queue", "to_topic", "to_eventbridge", "from_registry"} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				runScenario(t, n, name)
			})
		}
	})
	t.Run("crash", func(t *testing.T) {
		runScenario(t, n, "before_crash")
		killDuringWrites(t, n, "busy")
		n.Start()
		n.WaitReady()
		runScenario(t, n, "after_crash")
		requireEventForEachObject(t, n, "busy")
	})
}

func newClient(n *cloud.Node) *s3.S3 {
	return s3.New(n.Session(), aws.NewConfig().WithS3ForcePathStyle(true).WithMaxRetries(0))
}

// requireEventForEachObject waits until the event stream names exactly the objects that killDuringWrites has stored. It
// reads the stream, because a work item that was being delivered at the kill is retried only after a minute.
func requireEventForEachObject(t *testing.T, n *cloud.Node, bucket string) {
	listing, err := newClient(n).ListObjectsV2(&s3.ListObjectsV2Input{Bucket: &bucket})
	require.NoError(t, err)
	require.NotEmpty(t, listing.Contents)
	var stored []string
	for _, object := range listing.Contents {
		stored = append(stored, *object.Key)
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		result := n.Spinifex("events", "--source", "aws.s3", "--since", "1h", "--output", "json")
		keys := regexp.MustCompile(`burst-\d+`).FindAllString(result.Stdout, -1)
		reported := slices.Compact(slices.Sorted(slices.Values(keys)))
		return slices.Equal(stored, reported), fmt.Sprintf("stored %v, reported %v %s", stored, reported, result.Stderr)
	})
}

// killDuringWrites kills the node while clients write, so that some events are still in the bucket's outbox.
func killDuringWrites(t *testing.T, n *cloud.Node, bucket string) {
	client := newClient(n)
	var started atomic.Int64
	var writers errgroup.Group
	for range 4 {
		writers.Go(func() (err error) {
			for err == nil {
				key := fmt.Sprintf("burst-%d", started.Add(1))
				_, err = client.PutObject(&s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")})
			}
			return err
		})
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { return started.Load() > 20, "too few writes" })
	n.Kill()
	require.Error(t, writers.Wait())
}
