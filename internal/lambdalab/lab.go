package lambdalab

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab/behavior"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

type (
	// Behavior says what the test function does.
	Behavior = behavior.Behavior
	// Echo is the test function's default response.
	Echo = behavior.Echo
)

// Lab is a cloud with the runtimes that Main has built.
type Lab struct {
	*machinelab.Lab
	// T receives the failures of the methods.
	T testing.TB
	// Node is the one that the clients call.
	Node   *cloud.Node
	Lambda *lambda.Lambda
	Logs   *cloudwatchlogs.CloudWatchLogs
	IAM    *iam.IAM
	// Role is the ARN of an execution role that may do everything.
	Role string
	// Program is the path of the test function, and Code is its zip file.
	Program string
	Code    []byte
}

// Start starts a cloud and waits until it is ready.
func Start(t testing.TB, o machinelab.Options) *Lab {
	t.Helper()
	return Attach(t, machinelab.Start(t, o), o.Binary)
}

// Attach adds the runtimes and the role to a running cloud, such as that of another lab.
func Attach(t testing.TB, cloud *machinelab.Lab, binary string) *Lab {
	t.Helper()
	ProvideBase(cloud)
	for _, node := range cloud.Nodes {
		ProvideRuntimes(t, node)
	}
	l := &Lab{Lab: cloud, T: t, Program: filepath.Join(filepath.Dir(binary), "bootstrap")}
	program, err := os.ReadFile(l.Program)
	require.NoError(t, err)
	l.Code = Zip(t, map[string]string{"bootstrap": string(program)})
	l.Use(cloud.Nodes[0])
	l.Role = l.CreateRole("lambdalab", "*")
	return l
}

// Use points the clients at a node. Call it again after that node has restarted.
func (l *Lab) Use(n *cloud.Node) {
	session := n.Session()
	l.Node = n
	l.Lambda = lambda.New(session)
	l.Logs = cloudwatchlogs.New(session)
	l.IAM = iam.New(session)
}

// For returns a copy of the lab for a subtest.
func (l *Lab) For(t testing.TB) *Lab {
	sub := *l
	sub.T = t
	return &sub
}

// CreateRole creates an execution role that may perform the actions on any resource, and returns its ARN.
func (l *Lab) CreateRole(name string, actions ...string) string {
	l.T.Helper()
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",
		"Principal":{"Service":"lambda.amazonaws.com"}}]}`
	out, err := l.IAM.CreateRole(&iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: new(trust)})
	require.NoError(l.T, err)
	if len(actions) > 0 {
		const form = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%s,"Resource":"*"}]}`
		policy := fmt.Sprintf(form, encode(l.T, actions))
		_, err = l.IAM.PutRolePolicy(&iam.PutRolePolicyInput{RoleName: &name, PolicyName: &name, PolicyDocument: &policy})
		require.NoError(l.T, err)
	}
	return *out.Role.Arn
}

// Zip returns a zip file of executable files, given their contents by name.
func Zip(t testing.TB, files map[string]string) []byte {
	t.Helper()
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := &zip.FileHeader{Name: name, Method: zip.Deflate}
		header.SetMode(0o755)
		w, err := archive.CreateHeader(header)
		require.NoError(t, err)
		_, err = w.Write([]byte(files[name]))
		require.NoError(t, err)
	}
	require.NoError(t, archive.Close())
	return buffer.Bytes()
}

// encode returns bytes and strings unchanged, and other values as JSON.
func encode(t testing.TB, value any) []byte {
	t.Helper()
	switch value := value.(type) {
	case []byte:
		return value
	case string:
		return []byte(value)
	}
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return text
}

// LogLines returns the messages in a function's default log group. It returns none if they cannot be read, as before
// the group exists.
func (l *Lab) LogLines(function string) (lines []string) {
	in := &cloudwatchlogs.FilterLogEventsInput{LogGroupName: new("/aws/lambda/" + function)}
	err := l.Logs.FilterLogEventsPages(in, func(page *cloudwatchlogs.FilterLogEventsOutput, _ bool) bool {
		for _, event := range page.Events {
			lines = append(lines, *event.Message)
		}
		return true
	})
	if err != nil {
		return nil
	}
	return lines
}

// AwaitLog waits for a message of a function that contains a text, and returns the first one.
func (l *Lab) AwaitLog(function, text string) (line string) {
	l.T.Helper()
	machinelab.Await(l.T, func() (bool, string) {
		lines := l.LogLines(function)
		at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) })
		if at >= 0 {
			line = lines[at]
		}
		return at >= 0, fmt.Sprintf("%s has not logged %q: %.300q", function, text, lines)
	})
	return line
}

// Events returns the events that the test function has logged, oldest first.
func (l *Lab) Events(function string) (events []string) {
	for _, line := range l.LogLines(function) {
		if event, ok := eventOf(line); ok {
			events = append(events, event)
		}
	}
	return events
}

// AwaitEvent waits until the test function has logged an event that contains a text, and returns the first one.
func (l *Lab) AwaitEvent(function, text string) (event string) {
	l.T.Helper()
	machinelab.Await(l.T, func() (bool, string) {
		events := l.Events(function)
		at := slices.IndexFunc(events, func(event string) bool { return strings.Contains(event, text) })
		if at >= 0 {
			event = events[at]
		}
		return at >= 0, fmt.Sprintf("%s has no event with %q: %.300q", function, text, events)
	})
	return event
}

func eventOf(line string) (string, bool) {
	rest, ok := strings.CutPrefix(line, behavior.EventPrefix)
	_, event, _ := strings.Cut(rest, " ")
	return strings.TrimSpace(event), ok
}
