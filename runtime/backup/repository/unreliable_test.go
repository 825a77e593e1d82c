package repository

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// alteredTarget passes the result of each read through a function.
type alteredTarget struct {
	Target
	alter func(name string, data []byte) ([]byte, error)
}

func (a alteredTarget) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := a.Target.Get(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	return a.alter(name, data)
}

func (s *site) alterReads(alter func(name string, data []byte) ([]byte, error)) {
	s.target = alteredTarget{Target: InDirectory(s.dir), alter: alter}
}

func TestVerify_OccasionalWrongReadsAreNoDamage(t *testing.T) {
	for name, wrong := range map[string]func([]byte) ([]byte, error){
		"other bytes": func(data []byte) ([]byte, error) { return make([]byte, len(data)), nil },
		"absent":      func([]byte) ([]byte, error) { return nil, objectstore.ErrNotFound },
		"short":       func([]byte) ([]byte, error) { return nil, objectstore.ErrRange },
	} {
		t.Run(name, func(t *testing.T) {
			s, c := newSite(t), newCloud(20, 30<<10)
			s.backup(c)
			for phase := range int64(4) {
				var reads atomic.Int64
				s.alterReads(func(_ string, data []byte) ([]byte, error) {
					if reads.Add(1)%4 == phase {
						return wrong(data)
					}
					return data, nil
				})
				report := s.verify()
				assert.Empty(t, report.DamagedFiles)
				assert.Zero(t, report.Backups[0].Damage.Count)
				s.requireRestores("", c)
			}
		})
	}
}

func TestVerify_FailsWithoutVerdict(t *testing.T) {
	s, c := newSite(t), newCloud(20, 30<<10)
	s.backup(c)
	root := filepath.Join(s.dir, Folder)
	for _, fault := range []struct {
		message string
		err     error
		unmount bool
	}{{"outside the blob", objectstore.ErrRange, false}, {"still mounted", objectstore.ErrNotFound, true}} {
		s.alterReads(func(name string, data []byte) ([]byte, error) {
			if !strings.HasPrefix(name, packsFolder) {
				return data, nil
			}
			if fault.unmount {
				assert.NoError(t, os.Rename(root, root+".unmounted"))
			}
			return nil, fault.err
		})
		_, err := s.open().Verify(t.Context())
		require.ErrorContains(t, err, fault.message)
		require.NotErrorIs(t, err, ErrDamaged)
	}
}

func TestOpenBackup_IgnoresWrongMarks(t *testing.T) {
	s, c := newSite(t), newCloud(20, 30<<10)
	s.backup(c)
	s.alterReads(func(name string, data []byte) ([]byte, error) {
		if strings.HasPrefix(name, packsFolder) {
			clear(data)
		}
		return data, nil
	})
	require.True(t, s.verify().Backups[0].Damage.State)

	s.target = InDirectory(s.dir)
	s.requireRestores("", c)
	s.prune(PruneOptions{Retention: Retention{Last: 1}})
	s.requireRestores("", c)
	assert.Empty(t, s.verify().DamagedFiles)
}

func TestRestoreBlobs_ReadsAheadWithinALimit(t *testing.T) {
	s, c := newSite(t), newCloud(1, 2*readAheadWindows*windowBytes)
	s.backup(c)
	synctest.Test(t, func(t *testing.T) {
		const latency = 200 * time.Millisecond
		var inFlight atomic.Int64
		s.t = t
		s.alterReads(func(_ string, data []byte) ([]byte, error) {
			assert.Less(t, inFlight.Add(int64(len(data))), int64(readAheadWindows+2)*windowBytes)
			defer inFlight.Add(-int64(len(data)))
			<-time.After(latency)
			return data, nil
		})
		repo := s.open()
		reader := testkit.Must(repo.OpenBackup(t.Context(), ""))(t)
		defer reader.Close()
		got, began := newCloud(0, 0), time.Now()
		testkit.Must(reader.RestoreBlobs(t.Context(), engine{cloud: got}))(t)
		assert.LessOrEqual(t, time.Since(began), 5*latency, "in virtual time")
		assert.True(t, assert.ObjectsAreEqual(c.blobs["s3/blob-0"], got.blobs["s3/blob-0"]))
		assert.True(t, repo.readAhead.TryAcquire(readAheadWindows), "a fetcher has kept its windows")
	})
}

func TestFetcher_SkipsAcrossWindows(t *testing.T) {
	s := newSite(t)
	s.backup(newCloud(1, 4*windowBytes))
	x := testkit.Must(s.open().loadIndex(t.Context()))(t)
	var ids []chunkID
	for id := range x.chunks {
		ids = append(ids, id)
	}
	for skipped := range len(ids) - 1 {
		chunks := x.fetch(t.Context(), ids)
		testkit.Must(chunks.next())(t)
		chunks.skip(skipped)
		chunk := testkit.Must(chunks.next())(t)
		chunks.close()
		require.Equal(t, ids[skipped+1], x.repo.chunkID(chunk))
	}
}

func TestRetryIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := []error{syscall.EIO, syscall.ESTALE, syscall.ETIMEDOUT, syscall.ENOSPC, nil}
		err := retryIO(t.Context(), func() (err error) {
			err, failures = failures[0], failures[1:]
			return err
		})
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.ErrorIs(t, retryIO(t.Context(), func() error { return syscall.EIO }), syscall.EIO)
	})
}

func TestPrune_WarnsAboutTheLastBackup(t *testing.T) {
	s := newSite(t)
	first, _ := s.backup(newCloud(1, 100))
	second, _ := s.backup(newCloud(1, 100))
	repo := s.open()
	var messages []string
	repo.Notify = func(message string) { messages = append(messages, message) }
	testkit.Must(repo.Prune(t.Context(), PruneOptions{Remove: []string{first.ID}}))(t)
	assert.Empty(t, messages)
	testkit.Must(repo.Prune(t.Context(), PruneOptions{Remove: []string{second.ID}, DryRun: true}))(t)
	require.Len(t, messages, 1)
	assert.Contains(t, messages[0], "no complete and intact backup")
}

func TestPrune_DoesNotAdviseRemovingTheOnlyBackup(t *testing.T) {
	s := newSite(t)
	only, _ := s.backup(newCloud(1, 100))
	s.flipByte(filepath.Join(s.dir, Folder, backupsFolder, only.ID), 150)
	_, err := s.open().Prune(t.Context(), PruneOptions{})
	require.ErrorContains(t, err, "spinifex backups create")
	assert.NotContains(t, err.Error(), "--backup")
}

func TestCommit_RecordsTheTimeOfTheVolumes(t *testing.T) {
	repo := newSite(t).open()
	w := testkit.Must(repo.NewBackup(t.Context()))(t)
	defer w.Close(t.Context())
	volumes := time.Unix(1, 0).UTC()
	testkit.Must(w.Commit(t.Context(), Backup{Created: time.Unix(2, 0), VolumesAsOf: volumes}))(t)
	assert.Equal(t, volumes, testkit.Must(repo.Backups(t.Context()))(t)[0].VolumesAsOf)
}

func TestInit_NamesMissingParentDirectory(t *testing.T) {
	s := newSite(t)
	parent := filepath.Join(s.dir, "unmounted")
	_, err := Init(t.Context(), InDirectory(filepath.Join(parent, "backups")), s.sealer)
	require.ErrorContains(t, err, "the directory "+parent+" does not exist")
	assert.NoDirExists(t, parent)
}
