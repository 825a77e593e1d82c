package qemu

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTrimEvents_FreesSpaceAndKeepsTheShutdown(t *testing.T) {
	m := &vm{dir: t.TempDir()}
	events, err := os.Create(m.file("events.out"))
	require.NoError(t, err)
	defer events.Close()
	_, err = events.WriteString(strings.Repeat(`{"event": "RTC_CHANGE"}`+"\n", 200_000))
	require.NoError(t, err)

	require.NoError(t, trimEvents(events.Name()))
	_, err = events.WriteString(`{"event": "SHUTDOWN", "data": {"reason": "guest-reset"}}` + "\n")
	require.NoError(t, err)
	require.NoError(t, trimEvents(events.Name()))

	var stat unix.Stat_t
	require.NoError(t, unix.Stat(events.Name(), &stat))
	assert.Less(t, stat.Blocks*512, int64(4*keptEventBytes))
	assert.Equal(t, "guest-reset", m.shutdownCause())
}
