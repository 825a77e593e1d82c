package catalog

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// tinyGGUF is a header without tensors.
func tinyGGUF() []byte {
	b := []byte("GGUF")
	for _, v := range []any{
		uint32(3), uint64(0), uint64(4), "general.architecture", uint32(ggufString), "llama",
		"tokens", uint32(ggufArray), uint32(ggufString), uint64(2), "a", "b",
		"llama.context_length", uint32(4), uint32(2048), "tokenizer.chat_template", uint32(ggufString), "{% if tools %}",
	} {
		if text, ok := v.(string); ok {
			b, v = binary.LittleEndian.AppendUint64(b, uint64(len(text))), []byte(text)
		}
		b, _ = binary.Append(b, binary.LittleEndian, v)
	}
	return b
}

// sink is a store that keeps nothing.
type sink struct{ objectstore.Store }

func (sink) Put(_ context.Context, _ string, body io.Reader, _ int64) (int64, error) {
	return io.Copy(io.Discard, body)
}

func TestImportFromAHub(t *testing.T) {
	digest := fmt.Sprintf("%x", sha256.Sum256(tinyGGUF()))
	add := func(files string) (Model, error) {
		mux := http.NewServeMux()
		mux.HandleFunc("/api/models/Acme/Tiny-1.5B/revision/main", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"sha":"c1","siblings":[%s]}`, files)
		})
		mux.HandleFunc("/Acme/Tiny-1.5B/resolve/c1/t-Q4_K_M.gguf", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(tinyGGUF()) })
		hub := httptest.NewServer(mux)
		defer hub.Close()
		i := Import{Source: "Acme/Tiny-1.5B", Hub: Hub{URL: hub.URL}, TempDir: t.TempDir(), Converter: "no-such-converter",
			Model: Model{Engine: LlamaCPP, Terms: Terms{Similarity: 0.5}}, Progress: func(string, int64, int64) {}}
		require.NoError(t, i.Prepare())
		err := i.Run(t.Context(), sink{})
		assert.NoError(t, os.Remove(i.TempDir), "no work files stay")
		return i.Model, err
	}
	m, err := add(`{"rfilename":"t-F16.gguf"},{"rfilename":"t-Q4_K_M.gguf","lfs":{"sha256":"` + digest + `"}}`)
	require.NoError(t, err)
	assert.Equal(t, []any{"acme.tiny-1-5b", "c1", Chat, NativeTools, int64(2048), digest},
		[]any{m.ID, m.Revision, m.Task, m.Tools, m.Context, m.Files[0].SHA256})
	for want, files := range map[string]string{
		"expected sha256:00": `{"rfilename":"t-Q4_K_M.gguf","lfs":{"sha256":"00"}}`,
		"outside the model":  `{"rfilename":"../t.gguf"}`,
		"--match":            `{"rfilename":"a.gguf"},{"rfilename":"b.gguf"}`,
		"404":                `{"rfilename":"a.gguf"}`,
		"*.safetensors":      `{"rfilename":"config.json"},{"rfilename":"pytorch_model.bin"}`,
		"make engines":       `{"rfilename":"config.json"},{"rfilename":"model.safetensors"}`,
	} {
		_, err := add(files)
		assert.ErrorContains(t, err, want)
	}
}

func TestACutHeaderIsRefused(t *testing.T) {
	for n := range len(tinyGGUF()) {
		_, err := readGGUF(bytes.NewReader(tinyGGUF()[:n]), int64(n))
		assert.Error(t, err, n)
	}
}
