package tasks

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"io"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/require"
)

// file is an entry of a layer.
type file struct {
	tar.Header
	text string
}

func owned(name string, id int, mode int64, text string) file {
	return file{tar.Header{Name: name, Uid: id, Gid: id, Mode: mode}, text}
}

// derive pushes the rig's image with another configuration and one more layer, and returns its reference.
func (r *rig) derive(config v1.Config, files ...file) string {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, f := range files {
		f.Size = int64(len(f.text))
		require.NoError(r.t, w.WriteHeader(&f.Header))
		_, err := io.WriteString(w, f.text)
		require.NoError(r.t, err)
	}
	require.NoError(r.t, w.Close())
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(archive.Bytes())), nil
	})
	require.NoError(r.t, err)
	base, err := name.ParseReference(r.image)
	require.NoError(r.t, err)
	image, err := remote.Image(base)
	require.NoError(r.t, err)
	image, err = mutate.AppendLayers(image, layer)
	require.NoError(r.t, err)
	image, err = mutate.Config(image, config)
	require.NoError(r.t, err)
	ref := base.Context().Tag(rand.Text())
	require.NoError(r.t, remote.Write(ref, image))
	return ref.String()
}
