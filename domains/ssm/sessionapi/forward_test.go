package sessionapi

import (
	"context"
	"io"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// Frames of smux's stream 3: version, command, length and stream ID, then the data.
const (
	frameOpen     = "\x01\x00\x00\x00\x03\x00\x00\x00"
	frameClose    = "\x01\x01\x00\x00\x03\x00\x00\x00"
	frameOneByte  = "\x01\x02\x01\x00\x03\x00\x00\x00"
	frameGreeting = frameOneByte + "g"
	frameRequest  = frameOneByte + "r"
)

// greeter is a machine whose server sends "g" and then echoes, unless err refuses the connection.
type greeter struct {
	machinesapi.Streams
	err error
}

func (g greeter) Dial(context.Context, string, string, string, string) (net.Conn, error) {
	if g.err != nil {
		return nil, g.err
	}
	near, far := net.Pipe()
	go func() {
		_, _ = io.WriteString(far, "g")
		_, _ = io.Copy(far, far)
	}()
	return near, nil
}

func inBubble(t *testing.T, test func(*testing.T)) {
	// Two collections empty smux's pool of channels, which must not pass from one bubble to the next.
	runtime.GC()
	runtime.GC()
	synctest.Test(t, test)
}

func TestForwarder_WaitsForPlugin(t *testing.T) {
	for name, c := range map[string]struct {
		dialError  error
		sent, want string
		after      time.Duration
	}{
		"greeting to a silent client":  {nil, frameOpen, frameGreeting, greetingDelay},
		"greeting after a request":     {nil, frameOpen + frameRequest, frameGreeting + frameRequest, 0},
		"rejection of a silent client": {machinesapi.ErrRefused, frameOpen, frameClose, rejectionDelay},
		"rejection after a request":    {machinesapi.ErrRefused, frameOpen + frameRequest, frameClose, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				plugin, session := net.Pipe()
				defer plugin.Close()
				f := &forwarder{
					fleet: greeter{err: c.dialError}, ticket: &Ticket{Forward: &Forward{Port: 7}},
					process: machinesapi.Process{Stdin: session, Stdout: session, Stderr: io.Discard},
				}
				go func() { _ = f.run(t.Context()) }()
				expect := func(frames string) {
					got := make([]byte, len(frames))
					_, err := io.ReadFull(plugin, got)
					require.NoError(t, err)
					require.Equal(t, frames, string(got))
				}

				start := time.Now()
				_, err := io.WriteString(plugin, c.sent)
				require.NoError(t, err)
				expect(c.want)
				require.Equal(t, c.after, time.Since(start))
				if c.dialError == nil {
					_, err = io.WriteString(plugin, frameRequest)
					require.NoError(t, err)
					expect(frameRequest)
				}
			})
		})
	}
}

// From 1.5.62 on, smux's Close waits for its read of the client's input, which the forwarder cannot interrupt.
func TestForwarder_EndsWhileTheClientIsSilent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		plugin, session := net.Pipe()
		defer plugin.Close()
		f := &forwarder{
			fleet: greeter{}, ticket: &Ticket{Forward: &Forward{Port: 7}},
			process: machinesapi.Process{Stdin: session, Stdout: session, Stderr: io.Discard},
		}
		ctx, terminate := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- f.run(ctx) }()
		synctest.Wait()
		terminate()
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Fatal("the session outlived its context")
		}
	})
}
