package apigateway

import (
	"context"
	"crypto/tls"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	keyPairTimeout = 5 * time.Second
	// keyPairRefresh is how long a gateway may serve a certificate after it was renewed.
	keyPairRefresh = time.Minute
	keyPairRetry   = 2 * time.Second
	maxKeyPairs    = 10_000
)

// keyPairRequest names a domain, and not a certificate, so that a gateway can get only the keys that it serves.
type keyPairRequest struct {
	Account    string `json:"account"`
	DomainName string `json:"domain_name"`
}

func keyPairCall() rpc.Method[keyPairRequest, acmapi.KeyPair] {
	return rpc.Method[keyPairRequest, acmapi.KeyPair]{
		Subject:  "spinifex.apigateway.keypair",
		Route:    rpc.AnyDaemon,
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.JSON[keyPairRequest]{},
		Response: rpc.Envelope[acmapi.KeyPair]{Field: "key_pair"},
		Parallel: 8,
		Timeout:  keyPairTimeout,
	}
}

func (s *Service) serveKeyPair(ctx context.Context, _ string, in keyPairRequest) (acmapi.KeyPair, error) {
	snap, err := s.records.Read(ctx, in.Account)
	if err != nil {
		return acmapi.KeyPair{}, err
	}
	d, err := findDomain(snap, in.DomainName)
	if err != nil {
		return acmapi.KeyPair{}, err
	}
	return s.certificates.KeyPair(ctx, d.Account, *d.Configuration.CertificateArn)
}

func parseKeyPair(pair acmapi.KeyPair) (*tls.Certificate, error) {
	certificate, err := tls.X509KeyPair(pair.Chain, pair.Key)
	if err != nil {
		return nil, err
	}
	return &certificate, nil
}

// CertificateUsers returns the ARNs of the domain names that serve a certificate. It is an acmapi.InUseBy.
func (s *Service) CertificateUsers(ctx context.Context, account, arn string) ([]string, error) {
	snap, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, err
	}
	var users []string
	for d := range records.Each[domain](snap) {
		if *d.Configuration.CertificateArn == arn {
			users = append(users, arnOf(s.host.Region, d.path()))
		}
	}
	return users, snap.Fault()
}

// keyPairCache has a gateway's certificates by ARN. The zero value is ready.
type keyPairCache struct {
	mu      sync.Mutex
	entries map[string]*keyPairEntry
}

type keyPairEntry struct {
	// mu is held during a fetch, so that concurrent handshakes share it.
	mu          sync.Mutex
	certificate *tls.Certificate
	nextFetch   time.Time
}

func (c *keyPairCache) entry(arn string) *keyPairEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[arn] == nil {
		if c.entries == nil || len(c.entries) >= maxKeyPairs {
			c.entries = map[string]*keyPairEntry{}
		}
		c.entries[arn] = &keyPairEntry{}
	}
	return c.entries[arn]
}

// domainCertificate returns the certificate for a host, or nil. While no daemon responds, it keeps the last one.
func (s *Service) domainCertificate(ctx context.Context, host string) *tls.Certificate {
	d, _ := s.domainOf(host)
	if d == nil {
		return nil
	}
	entry := s.keyPairs.entry(*d.Configuration.CertificateArn)
	entry.mu.Lock()
	certificate := entry.certificate
	due := !time.Now().Before(entry.nextFetch)
	if due {
		entry.nextFetch = time.Now().Add(keyPairTimeout + keyPairRetry)
	}
	if due && certificate == nil {
		defer entry.mu.Unlock()
		entry.store(s.fetchCertificate(ctx, d))
		return entry.certificate
	}
	entry.mu.Unlock()
	if due { // only this request waits for the refresh
		fresh := s.fetchCertificate(ctx, d)
		entry.mu.Lock()
		defer entry.mu.Unlock()
		entry.store(fresh)
	}
	return certificate
}

func (e *keyPairEntry) store(certificate *tls.Certificate) {
	e.nextFetch = time.Now().Add(keyPairRetry)
	if certificate != nil {
		e.certificate = certificate
		e.nextFetch = time.Now().Add(keyPairRefresh)
	}
}

func (s *Service) fetchCertificate(ctx context.Context, d *domain) *tls.Certificate {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keyPairTimeout)
	defer cancel()
	pair, err := keyPairCall().Call(ctx, s.host.RPC, keyPairRequest{Account: d.Account, DomainName: d.Name})
	var certificate *tls.Certificate
	if err == nil {
		certificate, err = parseKeyPair(pair)
	}
	if err != nil {
		s.host.Log.Warn("cannot load the certificate of a custom domain", "domain", d.Name, "error", err)
	}
	return certificate
}
