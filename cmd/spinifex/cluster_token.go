package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	joinTokenVariable = config.EnvPrefix + "JOIN_TOKEN"
	// maxJoinToken limits the bytes read for a join token.
	maxJoinToken = 64 << 10
)

// joinToken reads the join token from the flag, the file, the environment or standard input.
func (a *app) joinToken(ctx context.Context, stdin io.Reader, token, file string) (string, error) {
	from := "--token"
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
		token, from = string(text), "--token-file"
	}
	if token == "" && file == "" {
		token, from = config.Lookup(a.environ, joinTokenVariable), joinTokenVariable
	}
	if token == "" && file == "" {
		fmt.Fprint(a.stderr, "Join token: ")
		from = "standard input"
		line, err := readSecret(ctx, stdin, a.stderr)
		if err != nil {
			return "", fmt.Errorf("read the join token: %w", err)
		}
		token = line
	}
	if token = strings.TrimSpace(token); token == "" {
		return "", fmt.Errorf("%s contains no join token", from)
	}
	return token, nil
}

// readSecret reads a line. On a terminal it turns off the echo, and restores it even if ctx is done first.
func readSecret(ctx context.Context, stdin io.Reader, prompt io.Writer) (line string, err error) {
	file, ok := stdin.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return readLine(stdin)
	}
	// Not term.ReadPassword: the read may outlive this call, and would then change the terminal's settings after the
	// caller has moved on.
	fd := int(file.Fd())
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return "", err
	}
	hidden := *before
	hidden.Lflag = hidden.Lflag&^unix.ECHO | unix.ICANON | unix.ISIG
	hidden.Iflag |= unix.ICRNL
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &hidden); err != nil {
		return "", err
	}
	defer func() {
		fmt.Fprintln(prompt) // the newline was not echoed either
		err = errors.Join(err, unix.IoctlSetTermios(fd, unix.TCSETS, before))
	}()
	var typed string
	read := make(chan error, 1)
	go func() {
		var err error
		typed, err = readLine(file)
		read <- err
	}()
	select {
	case err := <-read:
		return typed, err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

func readLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, maxJoinToken)).ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return line, err
}

func newClusterToken(a *app) *cobra.Command {
	var life time.Duration
	var replace string
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create a join token for one more node",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				token, err := operator.CreateJoinToken(cmd.Context(), cfg, conn, life, replace)
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]string{"token": token}, func(w io.Writer) { fmt.Fprintln(w, token) })
			})
		},
	}
	cmd.Flags().DurationVar(&life, "valid", cluster.TokenLife, "how long the token is valid, up to 24h")
	cmd.Flags().StringVar(&replace, "replace", "", "name of a permanently lost node that the new machine replaces")
	return cmd
}
