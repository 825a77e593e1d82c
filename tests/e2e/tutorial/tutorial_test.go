package tutorial

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/doccmd"
)

// timeToURL is how long a new user may wait for the application, from the end of the build.
const timeToURL = 15 * time.Minute

var (
	built = flag.Bool("built", false, "use bin/spinifex and the package in dist without building them")

	makeLine = regexp.MustCompile(`(?m)^make .*$`)
)

func TestTutorial(t *testing.T) {
	testkit.RequireFull(t)
	root, err := process.Root()
	require.NoError(t, err)
	t.Chdir(root)
	if !*built {
		run(t, "make", "package")
	}
	run(t, "scripts/tool-install", "terraform", "terraform-provider-aws")
	readme, err := doccmd.Read("README.md")
	require.NoError(t, err)
	tutorial, err := doccmd.Read("docs/tutorial.md")
	require.NoError(t, err)
	host := bootHost(t, newNetwork(t))

	start := time.Now()
	user := host.login()
	tryOwnCloud(t, user, readme)
	for _, command := range readme {
		if command.Section == "Run it" {
			// pytest stands for the user's own tests, which this host lacks.
			text := strings.ReplaceAll(command.Text, "dev -- pytest", "dev -- aws sts get-caller-identity")
			user.run(makeLine.ReplaceAllString(text, ""))
		}
	}
	assert.Contains(t, user.run("spinifex env"), "log in again", "the new group is not in effect yet")

	user = host.login()
	var transcript strings.Builder
	for _, command := range tutorial {
		output := user.run(command.Text)
		transcript.WriteString(output)
		if strings.Contains(command.Text, "https://notes.spinifex.internal/") {
			assert.Equal(t, "Buy milk", user.run("curl -fsS '"+noteLink(t, output)+"'"), "the list has the note")
		}
		if strings.Contains(command.Text, "Buy milk") {
			load, err := os.ReadFile("/proc/loadavg")
			require.NoError(t, err)
			t.Logf("the URL answered %s after the build; load average %s", time.Since(start).Round(time.Second), load)
			assert.Less(t, time.Since(start), timeToURL)
			assert.Equal(t, "Buy milk", user.run("curl -fsS '"+noteLink(t, output)+"'"))
			user.await(`aws logs tail /ecs/notes | grep POST`)
		}
	}
	for _, want := range []string{
		`"POST / HTTP/1.1" 201`, `\(service notes\) has started 1 tasks`, `(?m)^.*rds.*running`, `http\S+/console/\S+`,
		`Destroy complete!`,
	} {
		assert.True(t, regexp.MustCompile(want).MatchString(transcript.String()), "no command printed %s", want)
	}
	assert.Empty(t, user.run("aws s3 ls"))
	user.await(`test "$(sudo spinifex machines ls --output json)" = '[]'`)
}

// tryOwnCloud runs the README's first session against the cloud of "make run", and leaves that cloud stopped.
func tryOwnCloud(t *testing.T, user *shell, readme []doccmd.Command) {
	user.run("bin/spinifex up >~/up.log 2>&1 & cloud=$!")
	user.await("grep AWS_PROFILE ~/up.log")
	var transcript strings.Builder
	for _, command := range readme {
		if command.Section == "A first session" {
			transcript.WriteString(user.run(command.Text))
		}
	}
	user.run("kill -INT $cloud; wait $cloud")
	for _, want := range []string{"hello, cloud\n", "correct-horse\n", "\t192.0.2.1\n", "/console/"} {
		assert.True(t, strings.Contains(transcript.String(), want), "no command printed %q", want)
	}
}

// noteLink returns the last presigned link in the application's response, which other output precedes.
func noteLink(t *testing.T, output string) string {
	start := strings.LastIndex(output, "{")
	require.GreaterOrEqual(t, start, 0, output)
	var note struct{ Link string }
	require.NoError(t, json.NewDecoder(strings.NewReader(output[start:])).Decode(&note), output)
	return note.Link
}

// run runs a program outside the container, and returns its standard output.
func run(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err, "%v: %s", args, out)
	return string(out)
}
