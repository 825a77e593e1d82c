// Package storetest is the conformance suite that every engine of objectstore passes.
package storetest

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// large is more than one part or chunk of every engine.
const large = 8<<20 + 4321

// Run checks the contract of objectstore.Store.
func Run(t *testing.T, s objectstore.Store) {
	for name, test := range map[string]func(*testing.T, objectstore.Store){
		"round trip": roundTrip, "ranges": ranges, "failed put": failedPut, "put in progress": putInProgress,
		"put again": putAgain, "list and delete": listAndDelete,
	} {
		t.Run(name, func(t *testing.T) { test(t, s) })
	}
}

// Random returns n random bytes.
func Random(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data) // never fails
	return data
}

// Put stores data under a new key that begins with "test/".
func Put(t *testing.T, s objectstore.Store, data []byte) string {
	t.Helper()
	key := objectstore.NewKey("test/")
	_, err := s.Put(t.Context(), key, bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	return key
}

// Check requires that a blob has these bytes.
func Check(t *testing.T, s objectstore.Store, key string, want []byte) {
	t.Helper()
	checkRange(t, s, key, 0, objectstore.ToEnd, want)
}

func checkRange(t *testing.T, s objectstore.Store, key string, offset, length int64, want []byte) {
	t.Helper()
	body, err := s.Get(t.Context(), key, offset, length)
	require.NoError(t, err, "offset %d, length %d", offset, length)
	defer body.Close()
	got := bytes.NewBuffer(make([]byte, 0, len(want)+bytes.MinRead))
	_, err = got.ReadFrom(body)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got.Bytes()), "%s at %d: got %d bytes that differ from the %d wanted",
		key, offset, got.Len(), len(want))
}

// Read reads a whole blob and returns the error, whether it comes at the start or midway.
func Read(t *testing.T, s objectstore.Store, key string) error {
	body, err := s.Get(t.Context(), key, 0, objectstore.ToEnd)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(io.Discard, body)
	return err
}

// Flip inverts one bit of a file in place, as a failing disk does.
func Flip(t *testing.T, path string, offset int64) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer file.Close()
	b := make([]byte, 1)
	_, err = file.ReadAt(b, offset)
	require.NoError(t, err)
	b[0] ^= 1
	_, err = file.WriteAt(b, offset)
	require.NoError(t, err)
}

// Keys lists the keys with a prefix.
func Keys(t *testing.T, s objectstore.Store, prefix string) (keys []string) {
	t.Helper()
	require.NoError(t, s.List(t.Context(), prefix, func(info objectstore.Info) error {
		keys = append(keys, info.Key)
		return nil
	}))
	return keys
}

func checkMissing(t *testing.T, s objectstore.Store, key string) {
	t.Helper()
	_, err := s.Stat(t.Context(), key)
	assert.ErrorIs(t, err, objectstore.ErrNotFound)
	_, err = s.Get(t.Context(), key, 0, objectstore.ToEnd)
	assert.ErrorIs(t, err, objectstore.ErrNotFound)
	assert.Empty(t, Keys(t, s, key))
}

func roundTrip(t *testing.T, s objectstore.Store) {
	text := bytes.Repeat([]byte("<html>engines compress text and unpack gzip\n"), 1000)
	var zipped bytes.Buffer
	zipper := gzip.NewWriter(&zipped)
	_, err := zipper.Write(text)
	require.NoError(t, errors.Join(err, zipper.Close()))
	for _, data := range [][]byte{{}, {0}, text, zipped.Bytes(), Random(4 << 20)} {
		size := int64(len(data))
		for _, declared := range []int64{size, objectstore.UnknownSize} {
			key := objectstore.NewKey("test/") + ".txt"
			n, err := s.Put(t.Context(), key, bytes.NewReader(data), declared)
			require.NoError(t, err)
			assert.Equal(t, size, n)
			Check(t, s, key, data)
			checkRange(t, s, key, size/2, size/100, data[size/2:size/2+size/100])
			info, err := s.Stat(t.Context(), key)
			require.NoError(t, err)
			assert.Equal(t, objectstore.Info{Key: key, Size: size, Written: info.Written}, info)
			assert.WithinDuration(t, time.Now(), info.Written, 10*time.Minute)
		}
	}
}

func ranges(t *testing.T, s objectstore.Store) {
	key, data := objectstore.NewKey("test/"), Random(large)
	_, err := s.Put(t.Context(), key, bytes.NewReader(data), objectstore.UnknownSize)
	require.NoError(t, err)
	for _, r := range [][2]int64{
		{0, large}, {0, 0}, {0, 1}, {4<<20 - 3, 7}, {8<<20 - 1, 9}, {large - 1, 1}, {large, 0},
	} {
		checkRange(t, s, key, r[0], r[1], data[r[0]:r[0]+r[1]])
	}
	checkRange(t, s, key, large-5, objectstore.ToEnd, data[large-5:])
	checkRange(t, s, key, large, objectstore.ToEnd, nil)
	for _, r := range [][2]int64{{-1, 1}, {large, 1}, {large - 1, 2}, {large + 1, objectstore.ToEnd}, {0, -2}} {
		_, err := s.Get(t.Context(), key, r[0], r[1])
		assert.ErrorIs(t, err, objectstore.ErrRange, r)
	}
}

func failedPut(t *testing.T, s objectstore.Store) {
	checksum := errors.New("wrong checksum")
	for _, c := range []struct {
		sent      int
		declared  int64
		end, want error
	}{
		{10, 11, io.EOF, objectstore.ErrLength}, {10, 9, io.EOF, objectstore.ErrLength},
		{0, 0, checksum, checksum}, {10, 10, checksum, checksum}, {large, large, checksum, checksum},
		{10, objectstore.UnknownSize, io.ErrUnexpectedEOF, io.ErrUnexpectedEOF},
	} {
		key := objectstore.NewKey("test/")
		body := io.MultiReader(bytes.NewReader(make([]byte, c.sent)), iotest.ErrReader(c.end))
		_, err := s.Put(t.Context(), key, body, c.declared)
		assert.ErrorIs(t, err, c.want, c)
		assert.NotErrorIs(t, err, objectstore.ErrUnavailable, "a bad body is not to be retried")
		checkMissing(t, s, key)
	}
}

// Midway is an empty reader that calls a function; put it between two others with io.MultiReader.
type Midway func()

func (f Midway) Read([]byte) (int, error) { f(); return 0, io.EOF }

func putInProgress(t *testing.T, s objectstore.Store) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	key, half := objectstore.NewKey("test/"), Random(1<<20)
	look := Midway(func() { checkMissing(t, s, key); cancel() })
	_, err := s.Put(ctx, key, io.MultiReader(bytes.NewReader(half), look, bytes.NewReader(half)), 2<<20)
	assert.ErrorIs(t, err, context.Canceled)
	checkMissing(t, s, key)
}

func putAgain(t *testing.T, s objectstore.Store) {
	data := Random(100)
	key := Put(t, s, data)
	_, err := s.Put(t.Context(), key, bytes.NewReader(data), 100)
	require.NoError(t, err)
	_, err = s.Put(t.Context(), key, bytes.NewReader(data[:50]), 100)
	require.ErrorIs(t, err, objectstore.ErrLength)
	Check(t, s, key, data)
}

func listAndDelete(t *testing.T, s objectstore.Store) {
	owner := objectstore.NewKey("owner-")
	keys := []string{owner + "x/neighbour", owner + "/deep/er/Name_1.raw"}
	for i := range 16 {
		keys = append(keys, fmt.Sprintf("%s/%02d", owner, i))
	}
	var puts errgroup.Group
	for _, key := range keys {
		puts.Go(func() error {
			_, err := s.Put(t.Context(), key, bytes.NewReader([]byte(key)), int64(len(key)))
			return err
		})
	}
	require.NoError(t, puts.Wait())
	assert.ElementsMatch(t, keys, Keys(t, s, owner))
	assert.ElementsMatch(t, keys[12:], Keys(t, s, owner+"/1"))
	stop := errors.New("stop")
	assert.ErrorIs(t, s.List(t.Context(), owner, func(objectstore.Info) error { return stop }), stop)
	require.NoError(t, s.List(t.Context(), owner+"/", func(info objectstore.Info) error {
		assert.EqualValues(t, len(info.Key), info.Size)
		Check(t, s, info.Key, []byte(info.Key))
		return s.Delete(t.Context(), info.Key)
	}))
	assert.Equal(t, keys[:1], Keys(t, s, owner))
	checkMissing(t, s, keys[1])
	assert.NoError(t, s.Delete(t.Context(), keys[1]))
}
