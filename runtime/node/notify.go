package node

import (
	"log/slog"
	"net"
)

// Notifier reports a process's state to its service manager, as sd_notify(3) does.
type Notifier struct {
	// Socket is the value of NOTIFY_SOCKET. If it is empty, nothing is sent.
	Socket string
	Log    *slog.Logger
}

// Send sends newline-separated assignments such as READY=1. A failure is only logged.
func (n Notifier) Send(state string) {
	if n.Socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", n.Socket)
	if err == nil {
		_, err = conn.Write([]byte(state))
		_ = conn.Close()
	}
	if err != nil {
		n.Log.Warn("cannot notify the service manager", "socket", n.Socket, "error", err)
	}
}
