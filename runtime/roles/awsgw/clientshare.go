package awsgw

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
)

// SharedDir is where a node that root runs leaves the clients' files for a group.
const SharedDir = "/run/spinifex-aws"

// Share replaces dir by a copy of the files that the members of a group may read.
func (c ClientConfig) Share(dir string, gid int) error {
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	for _, file := range []string{c.ConfigFile, c.CredentialsFile, c.CAPath()} {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		text = bytes.ReplaceAll(text, []byte("ca_bundle = "+c.CAFile), []byte("ca_bundle = "+clientConfig(dir, c.Endpoint).CAFile))
		to := filepath.Join(dir, filepath.Base(file))
		if err := errors.Join(os.WriteFile(to, text, 0o600), os.Chown(to, -1, gid), os.Chmod(to, 0o640)); err != nil {
			return err
		}
	}
	return errors.Join(os.Chown(dir, -1, gid), os.Chmod(dir, 0o750))
}
