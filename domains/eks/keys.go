package eks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// dialTimeout is how long one control plane may hold up the attempt at the next.
const dialTimeout = 5 * time.Second

func (c *cluster) sealedAs() string { return "eks keys " + c.ID }

func (s *Service) makeKeys(c *cluster) error {
	keys, err := pki.New()
	if err != nil {
		return err
	}
	jwks, err := keys.JWKS()
	if err != nil {
		return err
	}
	plain, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	c.CA, c.JWKS = keys.CA.Certificate, string(jwks)
	c.Secrets, err = s.Sealer.Seal(plain, c.sealedAs())
	return err
}

func (s *Service) keysOf(c *cluster) (*pki.Keys, error) {
	plain, err := s.Sealer.Open(c.Secrets, c.sealedAs())
	if err != nil {
		return nil, fmt.Errorf("decrypt keys of cluster %s: %w", c.ID, err)
	}
	keys := &pki.Keys{}
	return keys, json.Unmarshal(plain, keys)
}

// adminClient may do everything in a cluster, from any daemon and through whichever control planes the cluster has
// at the time. The caller closes it.
func (s *Service) adminClient(c *cluster) (*kube.Client, error) {
	keys, err := s.keysOf(c)
	if err != nil {
		return nil, err
	}
	admin, err := keys.Admin("eks:cluster-manager")
	if err != nil {
		return nil, err
	}
	planes := controlplane.Client{Streams: s.Machines, Account: c.Account}
	dial := func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		err = errors.New("no control plane is ready")
		now := value(records.Find[cluster](s.records.Snapshot(c.Account), c.ID))
		for _, p := range now.reachable() {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			conn, err = planes.DialAPI(ctx, p.Machine)
			if cancel(); err == nil {
				break
			}
		}
		return conn, err
	}
	return kube.New(kube.Config{Server: "https://" + c.Host, TLS: admin, Dial: dial}), nil
}
