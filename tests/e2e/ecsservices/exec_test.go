package ecsservices

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// terminal is a client of a session. Its input stays open, because the plugin ends with it.
type terminal struct {
	*exec.Cmd
	keys   io.Writer
	screen testkit.Buffer
}

func (s *site) terminal(t *testing.T, command ...string) *terminal {
	tools := filepath.Join(must(process.Root())(t), ".tools", "bin")
	require.FileExists(t, tools+"/session-manager-plugin", "run scripts/tool-install session-manager-plugin")
	ctx, cancel := context.WithTimeout(t.Context(), machinelab.Patience)
	t.Cleanup(cancel)
	const trusting = `SSL_CERT_FILE=$AWS_CA_BUNDLE exec "$@"`
	c := &terminal{Cmd: exec.CommandContext(ctx, "bash", append([]string{"-c", trusting, "-"}, command...)...)}
	c.Env = slices.Concat(process.CleanEnv(), s.node.Settings(), []string{"PATH=" + tools + ":" + os.Getenv("PATH")})
	c.Stdout, c.Stderr, c.keys = &c.screen, &c.screen, must(c.StdinPipe())(t)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	require.NoError(t, c.Start())
	return c
}

func (c *terminal) shows(t *testing.T, text string) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) { return c.screen.Count(text) > 0, c.screen.String() })
}

// plugin opens a session as the AWS CLI does.
func (s *site) plugin(t *testing.T, out *ecs.ExecuteCommandOutput) *terminal {
	return s.terminal(t, "session-manager-plugin", string(must(json.Marshal(out.Session))(t)), "us-east-1",
		"StartSession", "", `{"Target":"ecs:task"}`, s.node.Endpoint())
}

func (s *site) testExec(t *testing.T) {
	closed := s.service("closed", 1)
	closed.EnableExecuteCommand = nil
	must(s.ecs.CreateService(closed))(t)
	must(s.ecs.CreateService(s.service("open", 1)))(t)
	task := s.running(t, "open", 1)[0]
	request := func(command string) *ecs.ExecuteCommandInput {
		return &ecs.ExecuteCommandInput{Task: task.TaskArn, Command: &command, Interactive: new(true)}
	}

	t.Run("a shell from the AWS CLI", func(t *testing.T) {
		c := s.terminal(t, "aws", "--endpoint-url", s.node.Endpoint(), "ecs", "execute-command", "--task", *task.TaskArn,
			"--interactive", "--command", "/bin/sh")
		c.shows(t, "# ")
		fmt.Fprintln(c.keys, "echo $((6*7)) $(busybox id -u) $(busybox tty); exit")
		require.NoError(t, c.Wait(), c.screen.String())
		assert.Regexp(t, `(?s)42 0 /dev/pts/.*Exiting session with sessionId: ecs-execute-command-`, c.screen.String())
	})
	t.Run("all output arrives, and a token works once", func(t *testing.T) {
		out := must(s.ecs.ExecuteCommand(request(`sh -c "busybox yes line | busybox head -n 100000"`)))(t)
		for _, want := range []map[string]int{{"line\r": 100000}, {"line": 0, "used or expired": 1}} {
			c := s.plugin(t, out)
			require.NoError(t, c.Wait())
			for text, count := range want {
				assert.Equal(t, count, c.screen.Count(text), "%.300q", c.screen.String())
			}
		}
	})
	t.Run("a command that does not exist", func(t *testing.T) {
		c := s.plugin(t, must(s.ecs.ExecuteCommand(request("/bin/bash")))(t))
		require.NoError(t, c.Wait())
		assert.Contains(t, c.screen.String(), "no such file")
	})
	t.Run("the command ends with its client", func(t *testing.T) {
		c := s.plugin(t, must(s.ecs.ExecuteCommand(request(`sh -c 'echo begun; sleep 4321'`)))(t))
		c.shows(t, "begun")
		require.NoError(t, c.Cancel())
		require.Error(t, c.Wait())
		machinelab.Await(t, func() (bool, string) {
			processes := s.shell(t, task, "busybox ps")
			return !strings.Contains(processes, "sleep 4321"), processes
		})
	})
	t.Run("TerminateSession ends it", func(t *testing.T) {
		out := must(s.ecs.ExecuteCommand(request(`sh -c 'echo begun; sleep 1234'`)))(t)
		c := s.plugin(t, out)
		c.shows(t, "begun")
		must(ssm.New(s.node.Session()).TerminateSession(&ssm.TerminateSessionInput{SessionId: out.Session.SessionId}))(t)
		require.NoError(t, c.Wait())
		assert.Contains(t, c.screen.String(), "the session was terminated")
	})
	t.Run("transcripts", func(t *testing.T) { s.testTranscripts(t, request("")) })
	t.Run("refusals", func(t *testing.T) {
		for want, in := range map[string]*ecs.ExecuteCommandInput{
			"was not enabled":    request("sh").SetTask(*s.running(t, "closed", 1)[0].TaskArn),
			"only mode":          request("sh").SetInteractive(false),
			"does not exist":     request("sh").SetContainer("other"),
			"was not found":      request("sh").SetTask(strings.Repeat("0", 32)),
			"unterminated quote": request(`sh -c "`),
		} {
			assert.Regexp(t, "InvalidParameterException.*"+want, failure(s.ecs.ExecuteCommand(in)))
		}
		as := func(operator string) error {
			return failure(ecs.New(s.user(t, operator, `{"Effect":"Allow","Action":"ecs:ExecuteCommand","Resource":"*",
				"Condition":{"`+operator+`":{"ecs:container-name":"main"}}}`)).ExecuteCommand(request("sh")))
		}
		assert.NoError(t, as("StringEquals"))
		assert.ErrorContains(t, as("StringNotEquals"), "AccessDenied")
	})
}
