package testnet_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
	"github.com/mulgadc/spinifex/internal/testnet"
)

func TestMain(m *testing.M) {
	_, entered, err := testnet.Entered()
	if err == nil && !entered {
		suite.Require(false)
		err = testnet.Enter(os.TempDir())
	}
	if err != nil {
		panic(err)
	}
	m.Run()
}

// reaches says whether a host gets an answer from an address.
func reaches(t *testing.T, from *testnet.Host, addr string) bool {
	t.Helper()
	args := append(from.Command(), "bash", "-c", "exec 2>/dev/null 3<>/dev/tcp/"+addr+"/7777 && read -r -t 5 -u 3 line && [ \"$line\" = hello ]")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	return exec.CommandContext(ctx, args[0], args[1:]...).Run() == nil
}

func TestHostsAreCutOffAndHealed(t *testing.T) {
	hosts := testnet.New(t, 3)
	listener, err := net.Listen("tcp", "10.77.0.1:7777")
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("hello\n"))
			_ = conn.Close()
		}
	}()
	up := func() (bool, string) { return reaches(t, hosts[0], "10.77.0.1"), "h1 does not reach the test" }
	testkit.Eventually(t, 20*time.Second, up)
	for name, cut := range map[string]func(){
		"unplugged": hosts[0].Unplug,
		"port":      func() { hosts[0].DropPort(7777) },
	} {
		cut()
		assert.False(t, reaches(t, hosts[0], "10.77.0.1"), name)
		assert.True(t, reaches(t, hosts[1], "10.77.0.1"), name)
		hosts[0].Heal()
		testkit.Eventually(t, 20*time.Second, up)
	}
	hosts[0].Partition(hosts[1], hosts[2])
	assert.True(t, reaches(t, hosts[0], "10.77.0.1"), "the test still reaches it")
}
