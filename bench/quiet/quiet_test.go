package quiet

import (
	"fmt"
	"io/fs"
	"os"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const self = 10

// changingProc is a /proc whose files depend on the ticks since its creation.
type changingProc struct {
	began time.Time
	files func(now int) fstest.MapFS
}

func (p changingProc) Open(name string) (fs.File, error) {
	return p.files(int(time.Since(p.began) / tick)).Open(name)
}

func fakeMachine(files func(now int) fstest.MapFS) Machine {
	return Machine{Proc: changingProc{time.Now(), files}, Self: self}
}

func stat(parent, flags, own, children int) *fstest.MapFile {
	const format = "1 (a) b) S %d 0 0 0 -1 %d 0 0 0 0 %d 0 %d 0 20"
	return &fstest.MapFile{Data: fmt.Appendf(nil, format, parent, flags, own, children)}
}

func TestAwait_BusyForTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeMachine(func(now int) fstest.MapFS {
			return fstest.MapFS{"stat": {Data: fmt.Appendf(nil, "cpu  %d 0 0 %d 0 0 0 0\n", min(now, 1000), now)}}
		})
		waited, err := m.Await(t.Context(), 4*time.Second)
		require.ErrorIs(t, err, ErrBusy)
		assert.Equal(t, 4*time.Second, waited)

		waited, err = m.Await(t.Context(), time.Minute)
		require.NoError(t, err)
		assert.Equal(t, 6*time.Second, waited)
	})
}

func TestWatch(t *testing.T) {
	for name, c := range map[string]struct {
		change func(files fstest.MapFS, now int)
		want   error
	}{
		"only the benchmark and the kernel": {func(fstest.MapFS, int) {}, nil},
		"steady work": {func(files fstest.MapFS, now int) {
			files["20/stat"] = stat(1, 0, now/5, 0)
		}, ErrBusy},
		"a busy host": {func(files fstest.MapFS, now int) {
			files["stat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "cpu  0 0 0 0 0 0 0 %d\n", now/5)}
		}, ErrBusy},
		"a burst between two samples": {func(files fstest.MapFS, now int) {
			if now > 3000 {
				files["1/stat"] = stat(0, 0, 0, 300)
			}
		}, ErrBusy},
		"an idle process exits": {func(files fstest.MapFS, now int) {
			if now > 3000 {
				files["1/stat"] = stat(0, 0, 0, 9000)
			} else {
				files["20/stat"] = stat(1, 0, 9000, 0)
			}
		}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := fakeMachine(func(now int) fstest.MapFS {
				files := fstest.MapFS{
					"stat":    {Data: fmt.Appendf(nil, "cpu  %d 0 0 0 0 0 0 %d\n", now, 9000+now/50)},
					"1/stat":  stat(0, 0, 0, 0),
					"2/stat":  stat(0, kernelThread, now, 0),
					"10/stat": stat(1, 0, 0, now),
					"11/stat": stat(self, 0, now, 0),
					"12/stat": stat(11, 0, now, 0),
				}
				c.change(files, now)
				return files
			})
			done := make(chan struct{})
			time.AfterFunc(101*time.Second, func() { close(done) })
			load, err := m.Watch(done)
			require.NoError(t, err)
			assert.ErrorIs(t, load.Check(), c.want, name)
		})
	}
}

func TestMachine_RealProc(t *testing.T) {
	m := Machine{Proc: os.DirFS("/proc"), Self: os.Getpid()}
	busy, _, err := m.cpuTimes()
	require.NoError(t, err)
	assert.Positive(t, busy)
	others, err := m.others()
	require.NoError(t, err)
	assert.Contains(t, others, os.Getppid())
	assert.NotContains(t, others, os.Getpid())
}
