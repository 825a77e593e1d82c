package sqs

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// retrying returns a client that retries while a node that has just started elects the owners of its logs.
func retrying(t *testing.T, node *cloud.Node) client {
	return newClient(t, node.Session().Copy(aws.NewConfig().WithMaxRetries(10)))
}

func restartAndRestore(t *testing.T, node *cloud.Node) {
	const waiting = "correct-horse-battery"
	c := newClient(t, node.Session())
	url := c.create("durable", "MessageRetentionPeriod", "86400")
	c.send(url, "deleted")
	c.drain(url)
	c.send(url, "in flight")
	held := c.receive(url, 3600)
	c.send(url, waiting)
	assert.True(t, storedInClear(t, node.Dir, "durable"), "the search must see the records")
	assert.False(t, storedInClear(t, node.Dir, waiting))
	restoredDir := node.UnpackBackup(t)

	node.Kill()
	node.Start()
	node.WaitReady()
	check := func(c client) {
		assert.Equal(t, "86400", c.attribute(url, "MessageRetentionPeriod"))
		assert.Equal(t, []string{waiting}, c.drain(url))
		assert.Equal(t, "1", c.attribute(url, "ApproximateNumberOfMessagesNotVisible"))
		c.remove(url, held...)
		assert.Equal(t, "0", c.attribute(url, "ApproximateNumberOfMessagesNotVisible"))
	}
	check(retrying(t, node))

	credentials := node.Session().Config.Credentials
	node.Stop()
	restored := cloud.Start(t, cloud.Options{Binary: binary, Dir: restoredDir})
	check(newClient(t, restored.Session().Copy(aws.NewConfig().WithMaxRetries(10).WithCredentials(credentials))))
}

func storedInClear(t *testing.T, dir, text string) (found bool) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			content, _ := os.ReadFile(path) // the node may have removed it
			found = found || bytes.Contains(content, []byte(text))
		}
		return nil
	}))
	return found
}

func TestMoveTask_SurvivesACrash(t *testing.T) {
	testkit.RequireFull(t)
	node := cloud.Start(t, cloud.Options{Binary: binary})
	c := newClient(t, node.Session())
	arn := c.attribute(c.create("dead"), "QueueArn")
	url := c.create("work", "RedrivePolicy", redriveTo(arn), "KmsMasterKeyId", "alias/aws/sqs")
	bodies := strings.Split("abcdefghij", "")
	c.deadLetter(url, bodies...)
	slow := &sqs.StartMessageMoveTaskInput{SourceArn: &arn, MaxNumberOfMessagesPerSecond: aws.Int64(1)}
	require.NoError(t, errorOf(c.StartMessageMoveTask(slow)))
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		moved := c.attribute(url, "ApproximateNumberOfMessages")
		return moved != "0", moved
	})

	node.Kill()
	node.Start()
	node.WaitReady()
	c = retrying(t, node)
	c.awaitTask(arn, "COMPLETED")
	assert.Subset(t, c.drain(url), bodies)
}

func TestFullDisk_RefusesOnlySends(t *testing.T) {
	testkit.RequireFull(t)
	image, disk := filepath.Join(t.TempDir(), "image"), t.TempDir()
	require.NoError(t, os.WriteFile(image, nil, 0o600))
	require.NoError(t, os.Truncate(image, 100e6))
	commands := [][]string{{"mkfs.ext4", "-q", "-F", "-m", "0", image}, {"mount", "-o", "loop", image, disk}}
	for _, command := range commands {
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	t.Cleanup(func() { assert.NoError(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	node := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	c := newClient(t, node.Session())
	url := c.create("backlog")

	padding := strings.Repeat("x", 200_000)
	var sent []string
	var err error
	for err == nil {
		require.Less(t, len(sent), 1000, "the disk does not fill")
		label := fmt.Sprint(len(sent))
		if err = c.trySend(url, label+padding); err == nil {
			sent = append(sent, label)
		}
	}
	assertCode(t, "InsufficientCapacity", err)
	t.Logf("the disk is full after %d messages", len(sent))

	var received []string
	for _, body := range c.drain(url) {
		received = append(received, strings.TrimSuffix(body, padding))
	}
	assert.ElementsMatch(t, sent, received)
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		err := c.trySend(url, "again")
		return err == nil, fmt.Sprint(err)
	})
}
