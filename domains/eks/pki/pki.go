package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Lifetime is that of an authority. No certificate outlives its authority.
const Lifetime = 10 * 365 * 24 * time.Hour

// backdate allows for clocks that are behind.
const backdate = time.Hour

// Pair is a certificate and its private key, in PEM.
type Pair struct {
	Certificate string `json:"certificate"`
	Key         string `json:"key"`
}

// Keys are the secrets of a cluster. They never change, and must be stored sealed.
type Keys struct {
	CA Pair `json:"ca"`
	// FrontProxy certifies the API server to aggregated API servers.
	FrontProxy Pair `json:"front_proxy"`
	// ServiceAccounts is an RSA key in PEM.
	ServiceAccounts string `json:"service_accounts"`
	// Store is an AES-256 key.
	Store []byte `json:"store"`
}

// New generates the keys of a cluster.
func New() (*Keys, error) {
	signer, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	k := &Keys{ServiceAccounts: encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(signer)), Store: make([]byte, 32)}
	_, _ = rand.Read(k.Store) // never fails
	if k.CA, err = newAuthority("kubernetes"); err != nil {
		return nil, err
	}
	k.FrontProxy, err = newAuthority("front-proxy")
	return k, err
}

func newAuthority(name string) (Pair, error) {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(Lifetime),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
}

// Subject is whom a certificate is for.
type Subject struct {
	// User and Groups are what Kubernetes takes a client for.
	User   string
	Groups []string
	// Hosts are names and addresses. With any, the certificate is a server's; without, a client's.
	Hosts []string
	// Lifetime of 0 lasts as long as the authority. Kubernetes cannot revoke a certificate.
	Lifetime time.Duration
}

// Issue makes a new key and has the authority p certify it.
func (p Pair) Issue(s Subject) (Pair, error) {
	authority, err := p.TLS()
	if err != nil {
		return Pair{}, fmt.Errorf("read certificate authority: %w", err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: s.User, Organization: s.Groups}, NotAfter: authority.Leaf.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if end := time.Now().Add(s.Lifetime); s.Lifetime > 0 && end.Before(template.NotAfter) {
		template.NotAfter = end
	}
	for _, host := range s.Hosts {
		template.ExtKeyUsage[0] = x509.ExtKeyUsageServerAuth
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, &authority)
}

// sign makes a self-signed certificate if authority is nil.
func sign(template *x509.Certificate, authority *tls.Certificate) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	if authority == nil {
		authority = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	template.NotBefore, template.BasicConstraintsValid = time.Now().Add(-backdate), true
	template.KeyUsage |= x509.KeyUsageDigitalSignature
	certificate, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, key.Public(), authority.PrivateKey)
	if err != nil {
		return Pair{}, fmt.Errorf("issue certificate %q: %w", template.Subject.CommonName, err)
	}
	private, err := x509.MarshalECPrivateKey(key)
	return Pair{encode("CERTIFICATE", certificate), encode("EC PRIVATE KEY", private)}, err
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// TLS parses the pair.
func (p Pair) TLS() (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(p.Certificate), []byte(p.Key))
}

// Pool trusts the given authorities and no others.
func Pool(authorities ...Pair) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, a := range authorities {
		pool.AppendCertsFromPEM([]byte(a.Certificate))
	}
	return pool
}

// Admin is the TLS configuration of a client that may do everything in the cluster, at whatever address it dials.
func (k *Keys) Admin(user string) (*tls.Config, error) {
	pair, err := k.CA.Issue(Subject{User: user, Groups: []string{"system:masters"}})
	if err != nil {
		return nil, err
	}
	certificate, err := pair.TLS()
	return &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: Pool(k.CA), ServerName: "kubernetes"}, err
}

// JWKS is the public key of ServiceAccounts as a JSON Web Key Set, with the key id that Kubernetes gives it.
func (k *Keys) JWKS() ([]byte, error) {
	block, _ := pem.Decode([]byte(k.ServiceAccounts))
	if block == nil {
		return nil, errors.New("the service account key is not PEM")
	}
	key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(public)
	return json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{
		Key: key.Public(), KeyID: base64.RawURLEncoding.EncodeToString(id[:]), Algorithm: string(jose.RS256), Use: "sig",
	}}})
}

// Kubeconfig is the file with which a client reaches the server at a URL, trusting the certificate ca.
func Kubeconfig(server, ca string, client Pair) []byte {
	type object = map[string]any
	named := func(kind string, value object) []object { return []object{{"name": "default", kind: value}} }
	text, _ := json.Marshal(object{ // strings and bytes always encode
		"apiVersion": "v1", "kind": "Config", "current-context": "default",
		"clusters": named("cluster", object{"server": server, "certificate-authority-data": []byte(ca)}),
		"users":    named("user", object{"client-certificate-data": []byte(client.Certificate), "client-key-data": []byte(client.Key)}),
		"contexts": named("context", object{"cluster": "default", "user": "default"}),
	})
	return text
}
