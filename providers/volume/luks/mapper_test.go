package luks

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// newFakeMapper returns a Mapper whose cryptsetup only records its call, in the returned file, and then exits.
func newFakeMapper(t *testing.T, exit string) (m *Mapper, call string) {
	tools := t.TempDir()
	script := "#!/bin/sh\nread -r key\necho \"$* <$key\" >\"$0.call\"\n" + exit + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(tools, "cryptsetup"), []byte(script), 0o700))
	t.Setenv("PATH", tools)
	m = &Mapper{dir: filepath.Join(t.TempDir(), "owner"), engine: func() (Engine, error) { return DMCrypt, nil }}
	return m, filepath.Join(tools, "cryptsetup.call")
}

func testPassphrase() ([]byte, error) { return []byte("secret"), nil }

func TestOpen_PassesThePassphraseThroughAPipe(t *testing.T) {
	m, call := newFakeMapper(t, "exit 0")
	file := newDisk(t).file.Name()
	disk, err := m.Open(t.Context(), "vol-1", file, testPassphrase)
	require.NoError(t, err)
	text, err := os.ReadFile(call)
	require.NoError(t, err)
	assert.Equal(t, "open --type luks1 --key-file - --allow-discards "+file+" spinifex-owner-vol-1 <secret\n",
		string(text))
	below, err := os.Readlink(EncryptedFile(disk))
	require.NoError(t, err)
	assert.Equal(t, file, below)

	assert.True(t, m.Broken("vol-1"), "the fake has created no device")
	assert.False(t, m.Broken("vol-2"))
	_, err = m.Open(t.Context(), "vol-1", file, testPassphrase)
	require.NoError(t, err, "a broken disk is opened again")
	require.NoError(t, m.CloseAll(t.Context()))
	assert.NoDirExists(t, m.Dir())
	assert.FileExists(t, file)
	assert.NoError(t, m.CloseAll(t.Context()))
}

func TestOpen_FailureLeavesNothing(t *testing.T) {
	m, _ := newFakeMapper(t, "echo No key available; exit 2")
	file := newDisk(t).file.Name()
	fails := func(file string, passphrase func() ([]byte, error), want string) {
		t.Helper()
		_, err := m.Open(t.Context(), "vol-1", file, passphrase)
		assert.ErrorContains(t, err, want)
		assert.NoDirExists(t, filepath.Join(m.Dir(), "vol-1"))
	}
	fails(file, testPassphrase, "No key available")
	fails(file+".missing", testPassphrase, "no such file")
	fails(file, func() ([]byte, error) { return nil, errors.New("the key is disabled") }, "the key is disabled")
	m.engine = func() (Engine, error) { return "", errors.New("no device mapper") }
	fails(file, nil, "this node cannot open encrypted volumes: no device mapper")
}

func TestMapper_DiscardsAnInterruptedInitialization(t *testing.T) {
	m, _ := newFakeMapper(t, "exit 0")
	d := newDisk(t)
	d.initialize(errInterrupted)
	_, err := m.Open(t.Context(), "vol-1", d.file.Name(), testPassphrase)
	require.NoError(t, err)
	assert.Equal(t, d.hasAttributes(), d.byteAt(lastByte) == 0, "Open empties the disk")
	d.write(lastByte, 0)
	d.initialize(errInterrupted)
	require.NoError(t, m.Close(t.Context(), "vol-1"))
	assert.Equal(t, d.hasAttributes(), d.byteAt(lastByte) == 0, "Close empties the disk")
}

// growthRecorder is a mapping that can only grow.
type growthRecorder struct {
	mapping
	sizes []int64
}

func (g *growthRecorder) grow(_ context.Context, size int64) error {
	g.sizes = append(g.sizes, size)
	return nil
}

func TestGrowToFile_NeverShrinks(t *testing.T) {
	d := newDisk(t)
	require.NoError(t, os.WriteFile(d.path, make([]byte, 1024), 0o600))
	var recorder growthRecorder
	for _, size := range []int64{0, HeaderSize + 512, HeaderSize + 1024, HeaderSize + 2048} {
		require.NoError(t, d.file.Truncate(size))
		require.NoError(t, growToFile(t.Context(), &recorder, d.path, d.file.Name()))
	}
	assert.Equal(t, []int64{2048}, recorder.sizes)
}

func TestIsMapped(t *testing.T) {
	dir := filepath.Join(NewMapper("/var/lib/a", "").Dir(), "vol-1")
	assert.True(t, IsMapped(filepath.Join(dir, diskName)))
	assert.False(t, IsMapped(filepath.Join(dir, storagedaemon.PlainName)))
	assert.False(t, IsMapped(runDir+"-other/"+diskName))
	assert.NotEqual(t, filepath.Dir(dir), NewMapper("/var/lib/b", "").Dir())
}

func TestDecryptRemote_PassphraseFollowsOtherSecrets(t *testing.T) {
	config := storagedaemon.Config{Secrets: [][]byte{[]byte("cephx")}}
	require.NoError(t, DecryptRemote(&config, t.TempDir(), "vol-1", []byte("open sesame")))
	assert.Equal(t, [][]byte{[]byte("cephx"), []byte("open sesame")}, config.Secrets)
	assert.Contains(t, config.Arguments, "secret,id=key,file=/dev/fd/4")
	assert.NotContains(t, strings.Join(config.Arguments, " "), "sesame")
}
