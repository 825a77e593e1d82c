package main

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/keyadmin"
)

func newKeysProtect(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "protect",
		Short: "Encrypt this host's key file with a passphrase",
		Args:  cobra.NoArgs,
		Long: `Encrypt this host's key file with a passphrase, so that the data directory alone opens no secret.

The passphrase comes from node.passphrase_file, or else from the systemd credential ` + credentialName + `,
or else from a prompt. The node and commands that need the key look in the same places. Each host can have
its own passphrase. Restart the node afterwards.

If you lose the passphrase and have no other copy of the key file, the secrets are lost.`,
		RunE: func(*cobra.Command, []string) error {
			return a.withKeyFile(func(cfg *config.Config, protected bool) error {
				if protected {
					return keyadmin.FinishProtection(cfg)
				}
				if within(cfg.Node.DataDir, cfg.Node.PassphraseFile) {
					return fmt.Errorf("node.passphrase_file = %q: the file is in the data directory, "+
						"where it would protect nothing", cfg.Node.PassphraseFile)
				}
				source := a.passphraseSource(cfg)
				passphrase, err := source.configured()
				if err == nil && passphrase == nil {
					passphrase, err = source.choose()
				}
				if err != nil {
					return err
				}
				return a.setPassphrase(cfg, passphrase)
			})
		},
	}
}

func newKeysChangePassphrase(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "change-passphrase [FILE]",
		Short: "Change the passphrase of this host's key file",
		Args:  cobra.MaximumNArgs(1),
		Long: `Change the passphrase of this host's key file to the content of FILE, or to one that you enter.
Afterwards, put the new passphrase in node.passphrase_file or the credential, and restart the node.`,
		RunE: func(_ *cobra.Command, args []string) error {
			return a.withKeyFile(func(cfg *config.Config, protected bool) error {
				if !protected {
					return fmt.Errorf("%s has no passphrase: run spinifex keys protect", cfg.Node.SealingKey)
				}
				if _, err := cfg.KeyFile().Load(); err != nil { // prompts for the old passphrase first
					return err
				}
				read := a.passphraseSource(cfg).choose
				if len(args) > 0 {
					read = func() ([]byte, error) { return readPassphraseFile(args[0]) }
				}
				passphrase, err := read()
				if err != nil {
					return err
				}
				return a.setPassphrase(cfg, passphrase)
			})
		},
	}
}

func newKeysUnprotect(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "unprotect",
		Short: "Remove the passphrase from this host's key file",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return a.withKeyFile(func(cfg *config.Config, _ bool) error { return keyadmin.SetPassphrase(cfg, nil) })
		},
	}
}

// withKeyFile runs a command that changes the protection of the key file, and prints the result.
func (a *app) withKeyFile(change func(cfg *config.Config, protected bool) error) error {
	cfg, err := a.load()
	if err != nil {
		return err
	}
	path := cfg.Node.SealingKey
	protected, err := cfg.KeyFile().Protected()
	if err != nil {
		return failed(fmt.Errorf("node.sealing_key = %q: %w", path, err))
	}
	if err := change(cfg, protected); err != nil {
		return failed(err)
	}
	if protected, err = cfg.KeyFile().Protected(); err != nil {
		return failed(err)
	}
	return a.print(map[string]any{"file": path, "protected": protected}, func(w io.Writer) {
		fmt.Fprintln(w, describeProtection(path, protected))
	})
}

func describeProtection(path string, protected bool) string {
	if protected {
		return path + " is protected by a passphrase"
	}
	return path + " has no passphrase"
}

func (a *app) setPassphrase(cfg *config.Config, passphrase []byte) error {
	if len(passphrase) < minPassphrase {
		return fmt.Errorf("the passphrase is too short: expected at least %d characters", minPassphrase)
	}
	if err := keyadmin.SetPassphrase(cfg, passphrase); err != nil {
		return err
	}
	a.say("restart this node, which needs the passphrase to take part in a rotation")
	return nil
}

// within reports whether path is below dir.
func within(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}
