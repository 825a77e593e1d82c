package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
)

// Answer carries out a machinesapi.Request and returns the machinesapi.Reply.
func (a *Agent) Answer(ctx context.Context, body []byte) ([]byte, error) {
	var request machinesapi.Request
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decode a request: %w", err)
	}
	reply, err := a.serve(ctx, request)
	if err != nil {
		reply.Error, reply.NotRunning = err.Error(), errors.Is(err, machine.ErrNotRunning)
	}
	return json.Marshal(reply)
}

func (a *Agent) serve(ctx context.Context, request machinesapi.Request) (reply machinesapi.Reply, _ error) {
	for _, d := range a.opts.Drivers {
		seen, err := status(ctx, d, request.Machine)
		switch {
		case err != nil:
		case !lifecycle.BootedBy(seen.Token, request.UID): // one of the same name may be another account's
			continue
		case request.Usage:
			reply.Usage, err = measure(ctx, d, request.Machine)
		case request.Command == nil:
			reply.Output, err = consoleTail(ctx, d, request.Machine)
		default:
			reply.Output, err = execute(ctx, d, request.Machine, request.Command)
		}
		return reply, err
	}
	if request.Command != nil || request.Usage {
		return reply, machine.ErrNotRunning
	}
	return reply, nil
}

func measure(ctx context.Context, d machine.Driver, name string) (*machinesapi.Usage, error) {
	stats, err := d.Stats(ctx, name)
	if err != nil {
		return nil, err
	}
	return &machinesapi.Usage{At: time.Now().UTC(), CPU: stats.CPU, Memory: stats.Memory}, nil
}

func consoleTail(ctx context.Context, d machine.Driver, name string) (machinesapi.Output, error) {
	var text []byte
	for line, err := range d.Console(ctx, name, machine.LogOptions{}) {
		if err != nil {
			return machinesapi.Output{}, err
		}
		text = append(text, line.Text...)
		if !line.Partial {
			text = append(text, '\n')
		}
		text = text[max(0, len(text)-machinesapi.MaxOutput):]
	}
	return machinesapi.Output{Stdout: text}, nil
}

func execute(ctx context.Context, d machine.Driver, name string, c *machinesapi.Command) (machinesapi.Output, error) {
	ctx, cancel := context.WithTimeout(ctx, min(c.Timeout, machinesapi.MaxExecTime))
	defer cancel()
	var stdout, stderr cappedBuffer
	e := machine.Exec{Command: c.Args, Stdin: bytes.NewReader(c.Stdin), Stdout: &stdout, Stderr: &stderr}
	code, err := d.Exec(ctx, name, e)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("the command did not finish within %v", c.Timeout)
	}
	return machinesapi.Output{
		Code: code, Stdout: stdout.data, Stderr: stderr.data, Truncated: stdout.truncated || stderr.truncated,
	}, err
}

// cappedBuffer keeps the first machinesapi.MaxOutput bytes and drops the rest.
type cappedBuffer struct {
	data      []byte
	truncated bool
}

// Write implements io.Writer.
func (b *cappedBuffer) Write(p []byte) (int, error) {
	room := machinesapi.MaxOutput - len(b.data)
	b.data, b.truncated = append(b.data, p[:min(len(p), room)]...), b.truncated || len(p) > room
	return len(p), nil
}
