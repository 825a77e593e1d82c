package cloudtrail

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// keyAccount is the first token of the signing key's record. No account has this ID.
	keyAccount = "cloudtrail"
	keyID      = "digests"
	keyContext = "cloudtrail signing key"
	keyBits    = 2048
	keyYears   = 100
)

// signingKey signs the digests of all accounts. Both halves are in the form of PKCS #1.
type signingKey struct {
	resource.Head
	Public        []byte `json:"public"`
	SealedPrivate string `json:"sealed_private"`
}

// Kind implements records.Record.
func (*signingKey) Kind() string { return "trail-key" }

func (k *signingKey) fingerprint() string { return hashOf(k.Public)[:32] }

// signingKey returns nil until a trail has enabled validation.
func (s *Service) signingKey(ctx context.Context) (*signingKey, error) {
	now, err := s.read(ctx, keyAccount)
	if err != nil {
		return nil, err
	}
	return records.Find[signingKey](now, keyID), nil
}

func (s *Service) ensureSigningKey(ctx context.Context) error {
	if key, err := s.signingKey(ctx); key != nil || err != nil {
		return err
	}
	private, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return fmt.Errorf("generate the key for digests: %w", err)
	}
	sealed, err := s.host.Sealer.Seal(x509.MarshalPKCS1PrivateKey(private), keyContext)
	if err != nil {
		return fmt.Errorf("seal the key for digests: %w", err)
	}
	return s.change(ctx, keyAccount, func(tx *records.Tx) error {
		if records.Find[signingKey](tx.Snapshot(keyAccount), keyID) == nil {
			tx.Put(&signingKey{
				Head:          resource.Head{Account: keyAccount, ID: keyID, Created: time.Now().UTC()},
				Public:        x509.MarshalPKCS1PublicKey(&private.PublicKey),
				SealedPrivate: sealed,
			})
		}
		return nil
	})
}

// sign returns a signature in hex.
func (s *Service) sign(key *signingKey, text string) (string, error) {
	encoded, err := s.host.Sealer.Open(key.SealedPrivate, keyContext)
	if err != nil {
		return "", fmt.Errorf("open the key for digests: %w", err)
	}
	private, err := x509.ParsePKCS1PrivateKey(encoded)
	if err != nil {
		return "", fmt.Errorf("parse the key for digests: %w", err)
	}
	sum := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, private, crypto.SHA256, sum[:])
	return hex.EncodeToString(signature), err
}

// ListPublicKeys returns the key that verifies digests.
func (s *Service) ListPublicKeys(
	ctx context.Context, _ *aws.Call, in *api.ListPublicKeysRequest,
) (*api.ListPublicKeysResponse, error) {
	if in.StartTime != nil && in.EndTime != nil && in.EndTime.Before(*in.StartTime) {
		return nil, aws.Errorf(api.CodeInvalidTimeRangeException, "The start time must be before the end time.")
	}
	out := &api.ListPublicKeysResponse{PublicKeyList: []api.PublicKey{}}
	key, err := s.signingKey(ctx)
	if key != nil {
		out.PublicKeyList = append(out.PublicKeyList, api.PublicKey{
			Fingerprint:       new(key.fingerprint()),
			Value:             key.Public,
			ValidityStartTime: &key.Created,
			ValidityEndTime:   new(key.Created.AddDate(keyYears, 0, 0)),
		})
	}
	return out, err
}
