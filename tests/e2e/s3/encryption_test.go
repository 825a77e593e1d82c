package s3

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// filesWith returns the files below a directory that contain a text.
func filesWith(t *testing.T, dir, text string) (found []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(text)) {
			found = append(found, path)
		}
		if os.IsNotExist(err) { // the node is running
			return nil
		}
		return err
	}))
	return found
}

func clientsUseEncryption(t *testing.T, b *bucket) {
	marker, customerKey := rand.Text(), rand.Text()+"abcdef"
	b.writeFile("large", bytes.Repeat([]byte(marker), 9<<20/len(marker))) // the CLI sends it in two parts
	b.writeFile("small", []byte(marker))
	b.writeFile("customer.key", []byte(customerKey))
	require.NoError(t, os.CopyFS(b.dir, os.DirFS("testdata")))
	assert.Contains(t, b.sh(`aws s3 cp large s3://$BUCKET/cli-kms --sse aws:kms
		aws s3 cp s3://$BUCKET/cli-kms s3://$BUCKET/cli-customer --sse-c --sse-c-key fileb://customer.key
		aws s3 cp s3://$BUCKET/cli-customer back --sse-c --sse-c-key fileb://customer.key
		cmp large back
		`+boto3Python(t)+" encryption.py"), "OK")

	for _, dir := range []string{b.node.Dir, b.node.UnpackBackup(t)} {
		assert.NotEmpty(t, filesWith(t, dir, *b.name), "the search finds what is stored in plain text")
		assert.Empty(t, filesWith(t, dir, marker))
		assert.Empty(t, filesWith(t, dir, customerKey))
		assert.Empty(t, filesWith(t, dir, base64.StdEncoding.EncodeToString([]byte(customerKey))))
	}
}
