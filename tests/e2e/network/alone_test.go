package network

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// metadata is what a guest is told at a path, or why not.
func metadata(guest *netlab.Space, path string) (text string) {
	guest.Do(func() error {
		conn, err := net.DialTimeout("tcp4", "169.254.169.254:80", time.Second)
		if err != nil {
			text = err.Error()
			return nil
		}
		client := &http.Client{Timeout: time.Second, Transport: &http.Transport{
			DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		}}
		resp, err := client.Get("http://169.254.169.254/latest/meta-data/" + path)
		if err != nil {
			text = err.Error()
			return nil
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		text = string(body)
		return err
	})
	return text
}

// A host that starts while the store is away, as without a majority of its servers, serves its guests, and makes their VPCs
// after a reboot.
func TestAHostStartsWithoutTheStore(t *testing.T) {
	const pattern = "/run/netns/spinifex*-vpc-a"
	earlier, err := filepath.Glob(pattern) // the hosts of other tests leave theirs
	require.NoError(t, err)
	h := start(t, 1)
	h.change(small("a", 1)...)
	guest := h.plugOn(0, "eni-a0")
	served := func() (bool, string) {
		text := metadata(guest, "local-ipv4")
		return text == "10.1.1.10", text
	}
	testkit.Eventually(t, patience, served)
	before := h.settled()
	kept := filepath.Join(h.dir, h.nodes[0].Name, "network.json")
	testkit.Eventually(t, patience, func() (bool, string) {
		text, _ := os.ReadFile(kept)
		return strings.Contains(string(text), "eni-a0"), string(text)
	})
	require.NoError(t, h.vpcds[0].Kill())
	require.NotEqual(t, "10.1.1.10", metadata(guest, "local-ipv4"))
	h.store.Shutdown()
	h.store.WaitForShutdown()

	p := h.startWith("")
	testkit.Eventually(t, patience, served)
	require.Equal(t, before, h.network(), "what is there stays as it is")
	require.NoError(t, p.Kill())

	spaces, err := filepath.Glob(pattern)
	require.NoError(t, err)
	spaces = slices.DeleteFunc(spaces, func(space string) bool { return slices.Contains(earlier, space) })
	require.Len(t, spaces, 1)
	space := filepath.Base(spaces[0])
	out, err := exec.Command("ip", "netns", "delete", space).CombinedOutput()
	require.NoError(t, err, string(out))
	p = h.startWith("")
	testkit.Eventually(t, patience, func() (bool, string) {
		have := h.network()
		_, vpc, _ := strings.Cut(have, "== "+space)
		return strings.Contains(vpc, "10.1.1.10"), have
	})
	h.startStore()
	testkit.Eventually(t, patience, func() (bool, string) { return strings.Contains(p.Output(), "msg=ready"), p.Output() })
	h.run(0, "network", "plug", "eni-a0", "--netns", guest.Path)
	testkit.Eventually(t, patience, served)
}
