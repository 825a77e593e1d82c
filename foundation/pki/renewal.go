package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// Renewal requests a longer-lived certificate for a role, whose host does not have the authority's key.
type Renewal struct {
	// Certificate is the current certificate, as PEM.
	Certificate []byte `json:"certificate"`
	// Request is a signing request (PEM) made with that certificate's key.
	Request []byte `json:"request"`
}

// Renewal returns the request for the identity's next certificate.
func (id *Identity) Renewal() (Renewal, error) {
	current := id.cert.Load()
	request, err := signingRequest(current.PrivateKey.(*ecdsa.PrivateKey))
	return Renewal{Certificate: certificatePEM(current.Leaf), Request: request}, err
}

// RenewRole returns the successor (PEM) of a role's valid certificate, which must belong to host. revoked is as for
// Identity.Revoke.
//
// Only the expiry changes. The start of validity stays, so that a concurrent revocation covers the successor too. The
// issuer stays, so that retiring a leaked authority still locks out whoever has forged a certificate with it.
func (ca *CA) RenewRole(r Renewal, host string, revoked map[string]time.Time, now time.Time) ([]byte, Name, error) {
	cert, err := parseCertificate(r.Certificate)
	if err != nil {
		return nil, Name{}, fmt.Errorf("pki: the certificate to renew: %w", err)
	}
	issuer, err := ca.verifyClient(cert, now)
	if err != nil {
		return nil, Name{}, err
	}
	name, named := nameOf(cert)
	if !named || name.Node != host || name.Use == UseNode {
		return nil, name, fmt.Errorf("pki: the certificate is not for a role of %s", host)
	}
	if err := checkRevoked(cert, revoked); err != nil {
		return nil, name, err
	}
	requestKey, err := RequestKey(r.Request)
	if err != nil {
		return nil, name, err
	}
	key, isECDSA := cert.PublicKey.(*ecdsa.PublicKey)
	if !isECDSA || !bytes.Equal(requestKey, cert.RawSubjectPublicKeyInfo) {
		return nil, name, errors.New("pki: the request was not made with the certificate's key")
	}
	renewed, err := issuer.certify(key, name, cert.NotBefore, now, bothEnds()...)
	if err != nil {
		return nil, name, fmt.Errorf("pki: renew: %w", err)
	}
	return certificatePEM(renewed), name, nil
}

// verifyClient returns the trusted authority that has issued a client's certificate, which must be valid now.
func (ca *CA) verifyClient(cert *x509.Certificate, now time.Time) (*CA, error) {
	for _, member := range ca.trusted() {
		if cert.CheckSignatureFrom(member.cert) != nil {
			continue
		}
		_, err := cert.Verify(x509.VerifyOptions{
			Roots:       member.Client().RootCAs,
			CurrentTime: now,
			KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		})
		if err != nil {
			return nil, fmt.Errorf("pki: the certificate to renew: %w", err)
		}
		return member, nil
	}
	return nil, errors.New("pki: the certificate was not issued by a CA that the cluster trusts")
}

// Install stores the response to Renewal and uses it for new connections. It replaces one file with one rename, so a
// crash leaves the old or the new certificate.
func (id *Identity) Install(certificate []byte) error {
	if err := id.Reload(); err != nil { // an operator may have replaced the key meanwhile
		return err
	}
	current := id.cert.Load()
	renewed, err := id.check(current.PrivateKey.(*ecdsa.PrivateKey), certificate)
	if err != nil {
		return err
	}
	if !bytes.Equal(renewed.Leaf.RawSubject, current.Leaf.RawSubject) {
		return fmt.Errorf("pki: the renewed certificate is for %s", renewed.Leaf.Subject)
	}
	if renewed.Leaf.NotAfter.Before(current.Leaf.NotAfter) {
		return errors.New("pki: the renewed certificate expires before the current one: check the clocks")
	}
	if err := privatefile.Write(filepath.Join(id.dir, certFile), certificate); err != nil {
		return fmt.Errorf("pki: save the renewed certificate in %s: %w", id.dir, err)
	}
	id.cert.Store(renewed)
	return nil
}

// Reload reads the identity's files again. After an error the identity is unchanged.
func (id *Identity) Reload() error {
	stored, err := Load(id.dir)
	if err != nil {
		return err
	}
	id.roots.Store(stored.roots.Load())
	id.cert.Store(stored.cert.Load())
	return nil
}
