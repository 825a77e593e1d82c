package supervisor

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// askPause keeps a node whose role cannot be assumed from asking at every pass of the reconciler.
const askPause = 10 * time.Second

var hostName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)

// control answers the reconciler, and keeps what that has sent in a file.
type control struct {
	file    string
	changed func()
	// observe adds what the rest of the supervisor knows to a status.
	observe func(*worker.Status)

	mu     sync.Mutex
	state  worker.Update // what it points to is never changed
	issued time.Time     // when the last Identity came
}

func (c *control) restore() error {
	text, err := os.ReadFile(c.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var saved worker.Update
	if err = cmp.Or(err, json.Unmarshal(text, &saved)); err == nil {
		c.state = saved
	}
	return err
}

func (c *control) current() worker.Update {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

func (c *control) role() (region string, session worker.Session) {
	if state := c.current(); state.Config != nil && state.Identity != nil {
		return state.Config.Region, state.Identity.Role
	}
	return "", session
}

// ServeHTTP implements http.Handler.
func (c *control) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var update worker.Update
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, worker.MaxMessage)).Decode(&update)
	if err = cmp.Or(err, checkConfig(update.Config), checkIdentity(update.Identity)); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if update != (worker.Update{}) {
		if err := c.take(update); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	_ = json.NewEncoder(w).Encode(c.status()) // a reader that has gone asks again
}

func (c *control) take(update worker.Update) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := worker.Update{Config: cmp.Or(update.Config, c.state.Config), Identity: c.state.Identity}
	if id, old := update.Identity, c.state.Identity; id != nil {
		if old != nil && !aged(old.Kubelet) { // new certificates restart the kubelet
			id.Kubelet, id.Serving, id.Proxy = old.Kubelet, old.Serving, old.Proxy
		}
		if old != nil && id.Role.Expires.Before(old.Role.Expires) {
			id.Role = old.Role
		}
		next.Identity, c.issued = id, time.Now()
	}
	c.state = next // also if pods have filled the disk
	c.changed()
	text, err := json.Marshal(next)
	if err == nil {
		err = privatefile.Write(c.file, text)
	}
	if err != nil {
		return fmt.Errorf("save the configuration: %w", err)
	}
	return nil
}

func (c *control) status() worker.Status {
	status := worker.Status{NeedsIdentity: true}
	c.observe(&status)
	c.mu.Lock()
	defer c.mu.Unlock()
	if id := c.state.Identity; id != nil {
		due := aged(id.Kubelet) || time.Until(id.Role.Expires) < worker.SessionLifetime/2
		status.NeedsIdentity = due && time.Since(c.issued) >= askPause
	}
	if c.state.Config != nil {
		status.Config = c.state.Config.Digest()
	}
	return status
}

// aged reports whether half of a certificate's lifetime is over.
func aged(pair []byte) bool {
	c, err := tls.X509KeyPair(pair, pair)
	return err != nil || time.Until(c.Leaf.NotAfter) < time.Since(c.Leaf.NotBefore)
}

func checkIdentity(id *worker.Identity) error {
	if id == nil {
		return nil
	}
	for name, pair := range map[string][]byte{"kubelet": id.Kubelet, "serving": id.Serving, "proxy": id.Proxy} {
		if _, err := tls.X509KeyPair(pair, pair); err != nil {
			return fmt.Errorf("the %s certificate: %w", name, err)
		}
	}
	return nil
}

func checkConfig(c *worker.Config) error {
	switch {
	case c == nil:
	case !hostName.MatchString(c.Name) || !hostName.MatchString(c.Endpoint):
		return fmt.Errorf("node %.80q with endpoint %.80q: expected host names", c.Name, c.Endpoint)
	case len(c.Addresses) < 2 || slices.ContainsFunc(c.Addresses, func(a netip.Addr) bool { return !blockOf(c, a).IsValid() }):
		return errors.New("expected a VPC IPv4 address for the node and at least one for pods")
	case !c.ServiceCIDR.Addr().Is4():
		return errors.New("expected an IPv4 CIDR block for services")
	case c.Resources.MilliCPU <= 0 || c.Resources.Memory <= 0:
		return errors.New("the machine's CPU and memory are required")
	}
	return nil
}
