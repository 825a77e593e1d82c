package rbd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const testKey = "c2VjcmV0LWtleQ=="

// fakeTool records its arguments, removes the common options, and runs the test's cases in the test's directory.
const fakeTool = `#!/bin/sh
cd "${0%/*}"
echo "$*" >arguments
shift 4
case $1 in --rbd_default_pool=*) shift ;; esac
echo "${0##*/} $*" >>calls
case "$*" in
`

// fakePool is a Pool whose "rbd" and "ceph" are a shell script.
type fakePool struct {
	*Pool
	t   *testing.T
	dir string
}

// newFakePool takes the cases of a shell's case statement on the arguments. Other calls succeed without output.
func newFakePool(t *testing.T, cases ...string) fakePool {
	dir := t.TempDir()
	script := fakeTool + strings.Join(cases, " ;;\n") + "\nesac\n"
	for _, program := range []string{"rbd", "ceph"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, program), []byte(script), 0o700))
	}
	t.Setenv("PATH", dir+":/usr/bin:/bin")
	pool := New(Options{
		Dir: t.TempDir(),
		Access: func(context.Context) (Access, error) {
			return Access{Config: "[global]\nmon_host = none\n", Pool: "volumes", User: "agent", Key: testKey}, nil
		},
		Full: func(context.Context) bool { return false },
	})
	return fakePool{Pool: pool, t: t, dir: dir}
}

func (p fakePool) file(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	require.NoError(p.t, err)
	return string(text)
}

func (p fakePool) calls() []string { return strings.Split(strings.TrimSpace(p.file("calls")), "\n") }

func TestTool_KeyIsOnlyInTheKeyring(t *testing.T) {
	t.Setenv("CEPH_ARGS", "--pool other")
	p := newFakePool(t, `*) cat /dev/fd/3 >conf; cat /dev/fd/4 >keyring; env >environment`)
	require.NoError(t, p.Snapshot(t.Context(), "a@s"))
	assert.Equal(t, "--conf /dev/fd/3 --id agent --rbd_default_pool=volumes snap create --no-progress a@s\n",
		p.file("arguments"))
	assert.Equal(t, "[client.agent]\nkey = "+testKey+"\n", p.file("keyring"))
	assert.Contains(t, p.file("conf"), "mon_host = none\n")
	assert.Contains(t, p.file("conf"), "keyring = /dev/fd/4\n")
	assert.NotContains(t, p.file("conf")+p.file("environment"), testKey)
	assert.NotContains(t, p.file("environment"), "CEPH_ARGS")
}

func TestTool_ErrorKinds(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		want   error
	}{
		"missing image": {`echo "rbd: error opening image a" >&2; exit 2`, ErrNotFound},
		"missing pool":  {`echo "rbd: error opening pool 'volumes'" >&2; exit 2`, ErrUnavailable},
		"no monitors":   {`echo "rbd: couldn't connect to the cluster!" >&2; exit 2`, ErrUnavailable},
		"full":          {`printf 'No space left on device\nrbd: delete error\n' >&2; exit 2`, ErrFull},
		"quota":         {`echo "(122) Disk quota exceeded" >&2; exit 122`, ErrFull},
		"timeout":       {`exit 110`, ErrUnavailable},
		"killed":        {`kill -KILL $$`, ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			err := newFakePool(t, "*) "+c.script).Snapshot(t.Context(), "a@s")
			for _, kind := range []error{ErrNotFound, ErrUnavailable, ErrFull} {
				assert.Equal(t, kind == c.want, errors.Is(err, kind), "is %q %q", err, kind)
			}
		})
	}
}

func TestTool_WithoutAccess(t *testing.T) {
	p := newFakePool(t)
	p.opts.Access = func(context.Context) (Access, error) { return Access{}, errors.New("no key yet") }
	assert.ErrorIs(t, p.Remove(t.Context(), "a"), ErrUnavailable)
	assert.NoFileExists(t, filepath.Join(p.dir, "calls"))
}

func TestWhileNotFull_EndsWhenThePoolFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fullAt := time.Now().Add(time.Minute)
		p := New(Options{Full: func(context.Context) bool { return time.Now().After(fullAt) }})
		ctx, stop := p.whileNotFull(t.Context())
		defer stop()
		<-ctx.Done()
		assert.ErrorIs(t, context.Cause(ctx), ErrFull)
		assert.WithinRange(t, time.Now(), fullAt, fullAt.Add(fullCheckInterval))
	})
}
