package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

var hubName = regexp.MustCompile(`^\w[\w.-]*/\w[\w.-]*$`)

// Hub is a model hub with the API of Hugging Face.
type Hub struct {
	URL, Token string

	transport http.RoundTripper // nil is the default one
}

// repository is one commit of a model.
type repository struct {
	Commit string    `json:"sha"`
	Files  []hubFile `json:"siblings"`
}

type hubFile struct {
	Name string `json:"rfilename"`
	LFS  struct {
		SHA256 string `json:"sha256"`
	} `json:"lfs"`
}

func (i *Import) newTransfer(location string) *transfer {
	return &transfer{hub: i.Hub, location: location, waiting: func(pause time.Duration, cause error) {
		i.Progress(fmt.Sprintf("retrying in %s: %v", pause.Round(time.Second), cause), 0, 0)
	}}
}

func (i *Import) repository(ctx context.Context, revision string) (repo repository, err error) {
	t := i.newTransfer("/api/models/" + i.Source + "/revision/" + url.PathEscape(revision) + "?blobs=true")
	defer t.close()
	content, err := t.open(ctx)
	if err != nil {
		return repo, err
	}
	if err := json.NewDecoder(io.LimitReader(content, 16<<20)).Decode(&repo); err != nil {
		return repo, fmt.Errorf("read the hub's description of %s: %w", i.Source, err)
	}
	return repo, nil
}

// download fetches what the engine needs of a repository into dir, and returns the names.
func (i *Import) download(ctx context.Context, dir string) ([]string, error) {
	repo, err := i.repository(ctx, cmp.Or(i.Model.Revision, "main"))
	if err != nil {
		return nil, err
	}
	i.Model.Revision = repo.Commit // all files are of one commit, even if the branch moves
	digests := map[string]string{}
	for _, f := range repo.Files {
		if !filepath.IsLocal(f.Name) {
			return nil, fmt.Errorf("the hub lists a file outside the model: %q", f.Name)
		}
		digests[f.Name] = f.LFS.SHA256
	}
	names, err := i.choose(slices.Sorted(maps.Keys(digests)))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := i.downloadFile(ctx, name, digests[name], filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("download %s: %w", name, err)
		}
	}
	return names, nil
}

func (i *Import) downloadFile(ctx context.Context, name, digest, target string) error {
	location := url.URL{Path: "/" + i.Source + "/resolve/" + i.Model.Revision + "/" + name}
	t := i.newTransfer(location.EscapedPath())
	t.contacted = true // for the repository's description
	defer t.close()
	content, err := t.open(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	return Save(target, io.TeeReader(content, i.progress("downloading "+name, t.size)), digest)
}

// Save writes a new read-only file durably, and fails unless it has the SHA-256 digest. "" accepts any.
func Save(target string, content io.Reader, digest string) error {
	file, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o400)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(file, sum), content)
	if got := hex.EncodeToString(sum.Sum(nil)); err == nil && digest != "" && got != digest {
		err = fmt.Errorf("the digest is sha256:%s, expected sha256:%s", got, digest)
	}
	return errors.Join(err, file.Chmod(0o444), file.Sync(), file.Close())
}
