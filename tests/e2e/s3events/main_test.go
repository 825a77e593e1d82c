package s3events

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// binary is the path of spinifex.
var binary string

func TestMain(m *testing.M) {
	cloud.Main(m, func(ctx context.Context, dir string) (err error) {
		binary, err = process.CurrentBinary(ctx, dir)
		return err
	})
}

// runScenario runs a function of testdata/events.py.
func runScenario(t *testing.T, n *cloud.Node, name string) {
	t.Helper()
	result := n.Shell(fmt.Sprintf(`python=python3; python3 -c 'import boto3' 2>/dev/null || python=/usr/bin/python3
		$python testdata/events.py %s %s`, n.Endpoint(), name))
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
		killDuringWrites(t, n, "stuck")
		n.Start()
		n.WaitReady()
		runScenario(t, n, "after_crash")
	})
}

// killDuringWrites kills the node while clients write, so that some events are still in the bucket's outbox.
func killDuringWrites(t *testing.T, n *cloud.Node, bucket string) {
	client := s3.New(n.Session(), aws.NewConfig().WithS3ForcePathStyle(true).WithMaxRetries(0))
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
