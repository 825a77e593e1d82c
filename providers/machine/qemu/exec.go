package qemu

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/machine"
)

// The helper is reached over virtio serial ports. A port has no connections that the guest could tell apart, so every
// line is "<id of the call> <verb> [<base64>]", and the driver drops what is left of earlier calls:
//
//	hello          answered by ready
//	run <call>     answered by out <data> and err <data>, and at last by exit <code>
//	in <data>      standard input, answered by ready; eof ends it
//	done           without it, the helper kills the command's process group when the driver has gone
const (
	// ports is their number. The first is for the driver's own calls, so that commands do not hold up Stop.
	ports      = 4
	inputChunk = 16 << 10
	// helperTimeout bounds a call of the driver's own, which may have to wait for an emulated kernel to boot.
	helperTimeout = 2 * time.Minute
	// courtesyTimeout bounds one that the driver can do without: the guest's root user can end the helper.
	courtesyTimeout = 20 * time.Second
)

func portName(i int) string { return "port." + strconv.Itoa(i) }

// Exec implements machine.Driver. Three commands run at a time; further ones wait. A command is killed when ctx ends.
func (d *Driver) Exec(ctx context.Context, id string, e machine.Exec) (int, error) {
	m, err := d.running(id)
	if err != nil {
		return 0, err
	}
	if err := e.CheckPlain(); err != nil {
		return 0, err
	}
	if !m.Direct {
		return 0, fmt.Errorf("machine %s: commands in a guest with its own boot loader: %w", id, machine.ErrUnsupported)
	}
	if len(e.Command) == 0 {
		return 0, fmt.Errorf("machine %s: no command to run", id)
	}
	for {
		for port := 1; port < ports; port++ {
			lock, err := tryLock(m.file(portName(port) + ".lock"))
			if errors.Is(err, machine.ErrBusy) {
				continue
			}
			if err != nil {
				return 0, err
			}
			defer func() { _ = lock.Close() }()
			return m.call(ctx, port, slices.Concat([]string{"run"}, e.Env, e.Command), e)
		}
		if err := retry.Sleep(ctx, pollPause); err != nil {
			return 0, err
		}
	}
}

// ask calls a function of the helper, if the guest has one.
func (m *vm) ask(ctx context.Context, timeout time.Duration, call ...string) error {
	if !m.Direct {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errors.New("the guest is not responding"))
	defer cancel()
	var reason excerpt
	code, err := m.call(ctx, 0, call, machine.Exec{Stderr: &reason})
	if err == nil && code != 0 {
		err = fmt.Errorf("the guest returned %q", reason.String())
	}
	return err
}

func (m *vm) call(ctx context.Context, port int, call []string, e machine.Exec) (int, error) {
	conn, err := m.dial(ctx, portName(port))
	if err != nil {
		return 0, err
	}
	return converse(ctx, conn, call, e)
}

// converse makes one call with the streams of e, and closes conn.
func converse(ctx context.Context, conn net.Conn, call []string, e machine.Exec) (int, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	id := rand.Text()
	send := func(verb string, data []byte) {
		// The line end in front ends what a killed driver has left. The reader sees a broken connection, too.
		_, _ = fmt.Fprintf(conn, "\n%s %s %s\n", id, verb, base64.StdEncoding.EncodeToString(data))
	}
	send("hello", nil)
	var ready chan struct{}
	streams := map[string]io.Writer{"out": e.Stdout, "err": e.Stderr}
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		line, ours := strings.CutPrefix(lines.Text(), id+" ")
		switch verb, data, _ := strings.Cut(line, " "); {
		case !ours:
		case verb == "ready" && ready == nil:
			send("run", []byte(shellLine(call...)))
			ready = make(chan struct{}, 1)
			go func() {
				if err := feed(ctx, e.Stdin, send, ready); err != nil {
					cancel(err)
				}
			}()
		case verb == "ready" && len(ready) == 0:
			ready <- struct{}{}
		case verb == "exit":
			send("done", nil)
			return strconv.Atoi(data)
		case streams[verb] != nil:
			if _, err := io.Copy(streams[verb], base64.NewDecoder(base64.StdEncoding, strings.NewReader(data))); err != nil {
				return 0, err
			}
		}
	}
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}
	return 0, errors.Join(fmt.Errorf("the guest %w any more", machine.ErrNotRunning), lines.Err())
}

// feed sends standard input, each piece when the command has taken the one before.
func feed(ctx context.Context, in io.Reader, send func(string, []byte), ready <-chan struct{}) error {
	for buffer := make([]byte, inputChunk); in != nil; {
		n, err := in.Read(buffer)
		if n > 0 {
			send("in", buffer[:n])
			select {
			case <-ready:
			case <-ctx.Done():
				return nil
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
	}
	send("eof", nil)
	return nil
}

// shellLine quotes words so that the guest's shell takes each of them literally.
func shellLine(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// excerpt keeps the beginning of what a guest or a program says.
type excerpt []byte

func (e *excerpt) Write(p []byte) (int, error) {
	const most = 1 << 10
	*e = append(*e, p[:min(len(p), most-len(*e))]...)
	return len(p), nil
}

func (e *excerpt) String() string { return strings.TrimSpace(string(*e)) }
