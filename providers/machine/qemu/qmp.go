package qemu

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// qmpTimeout bounds one command. Stopping the guest waits for its disks.
	qmpTimeout = time.Minute
	// unplugTimeout is how long a guest has to let go of a device; it is asked again after each unplugPause.
	unplugTimeout = 30 * time.Second
	unplugPause   = 200 * time.Millisecond
)

// monitor is a connection to QEMU's machine protocol, of which QEMU serves one at a time.
type monitor struct {
	conn *net.UnixConn
	in   *json.Decoder
}

// object is the arguments of a command.
type object = map[string]any

func (m *vm) monitor(ctx context.Context) (*monitor, error) {
	conn, err := m.dial(ctx, "qmp")
	if err != nil {
		return nil, err
	}
	q := &monitor{conn, json.NewDecoder(conn)}
	if err := q.run(ctx, "qmp_capabilities", nil); err != nil {
		q.close()
		return nil, err
	}
	return q, nil
}

func (q *monitor) close() { _ = q.conn.Close() }

func (q *monitor) run(ctx context.Context, command string, arguments object) error {
	return q.exchange(ctx, command, arguments, nil, nil)
}

// exchange runs a command, passing file with it and decoding the answer into result; both may be nil.
func (q *monitor) exchange(ctx context.Context, command string, arguments object, file *os.File, result any) error {
	request, err := json.Marshal(struct {
		Execute   string `json:"execute"`
		Arguments object `json:"arguments,omitzero"`
	}{command, arguments})
	if err != nil {
		return err
	}
	var rights []byte
	if file != nil {
		rights = unix.UnixRights(int(file.Fd()))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, qmpTimeout, errors.New("no response"))
	defer cancel()
	defer context.AfterFunc(ctx, q.close)()
	for _, _, err = q.conn.WriteMsgUnix(request, rights, nil); err == nil; {
		var answer struct { // neither is set in the greeting and in events
			Return json.RawMessage
			Error  *struct{ Desc string }
		}
		switch err = q.in.Decode(&answer); {
		case answer.Error != nil:
			err = errors.New(answer.Error.Desc)
		case answer.Return != nil && result != nil:
			return json.Unmarshal(answer.Return, result)
		case answer.Return != nil:
			return nil
		}
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return fmt.Errorf("QEMU %s: %w", command, err)
}

// lists reports whether a command's answer has an object with a value under a key.
func (q *monitor) lists(ctx context.Context, command string, arguments object, key, value string) (bool, error) {
	var all []object
	err := q.exchange(ctx, command, arguments, nil, &all)
	return slices.ContainsFunc(all, func(o object) bool { return o[key] == value }), err
}

func (q *monitor) hasDevice(ctx context.Context, name string) (bool, error) {
	return q.lists(ctx, "qom-list", object{"path": "/machine/peripheral"}, "name", name)
}

func (q *monitor) hasNode(ctx context.Context, name string) (bool, error) {
	return q.lists(ctx, "query-named-block-nodes", object{"flat": true}, "node-name", name)
}

// unplug asks the guest to give up a device, and reports whether it is gone.
func (q *monitor) unplug(ctx context.Context, name string) (bool, error) {
	for end := time.Now().Add(unplugTimeout); time.Now().Before(end); {
		if there, err := q.hasDevice(ctx, name); err != nil || !there {
			return err == nil, err
		}
		_ = q.run(ctx, "device_del", object{"id": name}) // refused while the guest is at it
		if err := retry.Sleep(ctx, unplugPause); err != nil {
			return false, err
		}
	}
	return false, nil
}
