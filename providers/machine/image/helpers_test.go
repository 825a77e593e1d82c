package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCfnInit(t *testing.T) {
	root := t.TempDir()
	files := map[string]string{}
	addHelpers(files)
	files["old"] = "before"
	files["metadata"] = strings.ReplaceAll(`{"AWS::CloudFormation::Init": {
		"configSets": {"default": [{"ConfigSet": "first"}, "second"], "first": ["pack"]},
		"pack": {"commands": {"pack": {"command": ["tar", "czf", "a.tgz", "old"]}}},
		"second": {
			"sources": {"unpacked": "file://ROOT/a.tgz"},
			"files": {
				"old": {"content": "YWZ0ZXI=", "encoding": "base64"},
				"link": {"content": "old", "mode": "120600"},
				"json": {"content": {"a": 1}},
				"page": {"content": "{{#l}}\n{{.}}{{{a.b}}}{{/l}}", "context": {"l": [1, "<"], "a": {"b": ">"}}}},
			"commands": {
				"5": {"command": "echo late >>order"},
				"4": {"command": "exit 9"},
				"3": {"command": "echo skipped >>order", "test": "false"},
				"2": {"command": "echo $A >>order; false", "env": {"A": "two"}, "ignoreErrors": "true"},
				"1": {"command": "echo one >>order"}}}}}`, "ROOT", root)
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", "usr/bin/cfn-init", "metadata")
	cmd.Dir = root
	cmd.Env = []string{"CFN_LOG_DIR=" + root}
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "command 4 failed with status 9")
	for name, want := range map[string]string{
		"unpacked/old": "before", "old.bak": "before", "link": "after", "json": `{"a": 1}`, "page": "1>&lt;>",
		"order": "one\ntwo\n",
	} {
		got, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		assert.Equal(t, want, string(got), name)
	}
}

func TestAmazonLinuxUnit_Families(t *testing.T) {
	const yum = "ln -s spinifex-yum /usr/bin/yum\nln -s spinifex-yum /usr/bin/dnf\n"
	commands := regexp.MustCompile(`ExecStart=-/bin/sh -c '([^']+)'`)
	var script strings.Builder
	for _, match := range commands.FindAllStringSubmatch(guestFile("spinifex-yum.service"), -1) {
		script.WriteString(match[1] + " || true\n")
	}
	const fakes = `
		spinifex-instance() { echo "$0"; }
		ln() { echo ln "$@"; }
		mkdir() { echo mkdir "$@"; }
	`
	for family, want := range map[string]string{
		"ubuntu-24.04":  "",
		"al2023":        yum,
		"ecs-optimized": yum + "mkdir -p /etc/ecs\n",
	} {
		out, err := exec.CommandContext(t.Context(), "bash", "-c", fakes+script.String(), family).Output()
		require.NoError(t, err)
		assert.Equal(t, want, string(out), family)
	}
}
