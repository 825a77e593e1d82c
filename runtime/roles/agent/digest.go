package agent

import (
	"fmt"
	"hash"
	"io"
)

// verifiedReader fails in place of io.EOF unless the content has the digest "sha256:<hex>".
type verifiedReader struct {
	io.ReadCloser
	hash hash.Hash
	want string
}

// Read implements io.Reader.
func (r *verifiedReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.hash.Write(p[:n])
	if err == io.EOF {
		if got := fmt.Sprintf("sha256:%x", r.hash.Sum(nil)); got != r.want {
			return n, fmt.Errorf("the image is damaged: its digest is %s, expected %s", got, r.want)
		}
	}
	return n, err
}
