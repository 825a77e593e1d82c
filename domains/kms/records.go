package kms

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Bucket has all records of the service.
const Bucket = "spinifex-kms"

const (
	kindKey   = "key"
	kindAlias = "alias"
	kindGrant = "grant"

	day = 24 * time.Hour
)

type key struct {
	resource.Head
	Description string `json:"description,omitzero"`
	Spec        string `json:"spec"`
	Usage       string `json:"usage"`
	// External is true if the key's material is imported.
	External bool `json:"external,omitzero"`
	// MultiRegion is stored without effect.
	MultiRegion bool `json:"multi_region,omitzero"`
	// ManagedFor is the service of an AWS managed key, such as "s3".
	ManagedFor string          `json:"managed_for,omitzero"`
	Policy     resource.Policy `json:"policy"`

	Disabled bool `json:"disabled,omitzero"`
	// DeleteAt is the end of the waiting period of a key that is pending deletion.
	DeleteAt time.Time `json:"delete_at,omitzero"`
	// RotationDays is the period of automatic rotation, or 0 if it is off.
	RotationDays int32     `json:"rotation_days,omitzero"`
	NextRotation time.Time `json:"next_rotation,omitzero"`
	// LastUsed is the time of the last cryptographic operation, or else the start of tracking. See usage.go.
	LastUsed time.Time `json:"last_used,omitzero"`

	// Materials are all versions that the key has used. The last one is current.
	Materials []material `json:"materials,omitzero"`
	// Pending is imported material that the next rotation makes current.
	Pending *material `json:"pending,omitzero"`
}

// material is one version of a key's secret.
type material struct {
	ID string `json:"id"`
	// Sealed is the raw key or a private key in PKCS #8. It is empty if imported material was deleted.
	Sealed string `json:"sealed,omitzero"`
	// FirstSealingKey is the ID of the sealing key that was current when the material was stored.
	FirstSealingKey string `json:"first_sealing_key,omitzero"`
	// Rotated and RotationType are empty for a key's first material.
	Rotated      time.Time `json:"rotated,omitzero"`
	RotationType string    `json:"rotation_type,omitzero"`
	// ValidTo and Description belong to imported material.
	ValidTo     time.Time `json:"valid_to,omitzero"`
	Description string    `json:"description,omitzero"`
}

type alias struct {
	resource.Head
	Name    string    `json:"name"`
	KeyID   string    `json:"key_id"`
	Updated time.Time `json:"updated"`
}

// grant is stored in the account that owns its key.
type grant struct {
	resource.Head
	KeyID      string            `json:"key_id"`
	Name       string            `json:"name,omitzero"`
	Issuer     string            `json:"issuer"`
	Grantee    principal         `json:"grantee"`
	Retiring   principal         `json:"retiring,omitzero"`
	Operations []string          `json:"operations"`
	Equals     map[string]string `json:"context_equals,omitzero"`
	Subset     map[string]string `json:"context_subset,omitzero"`
}

// principal is an ARN or a service principal. ID is the unique ID of a user or role, so that a later one with the same
// name does not inherit the grant.
type principal struct {
	Name string `json:"name"`
	ID   string `json:"id,omitzero"`
}

// Kind implements records.Record.
func (*key) Kind() string { return kindKey }

// Kind implements records.Record.
func (*alias) Kind() string { return kindAlias }

// Kind implements records.Record.
func (*grant) Kind() string { return kindGrant }

// deleted reports whether the key's waiting period has just ended. Its record may still await the maintenance loop.
func (k *key) deleted(now time.Time) bool {
	return !k.DeleteAt.IsZero() && !now.Before(k.DeleteAt) && !k.missedDeletion(now)
}

// missedDeletion reports whether the key has outlived its deletion date, because the cloud was down or the record comes
// from a backup. Its owner may have cancelled the deletion since that backup, or had no chance to.
func (k *key) missedDeletion(now time.Time) bool {
	return !k.DeleteAt.IsZero() && now.Sub(k.DeleteAt) > maxDeletionDelay
}

func (k *key) state(now time.Time) string {
	missing := func(m material) bool { return !m.available(now) }
	switch {
	case !k.DeleteAt.IsZero():
		return api.KeyStatePendingDeletion
	case len(k.Materials) == 0 || slices.ContainsFunc(k.Materials, missing):
		return api.KeyStatePendingImport
	case k.Disabled:
		return api.KeyStateDisabled
	}
	return api.KeyStateEnabled
}

func (k *key) symmetric() bool { return k.Spec == api.KeySpecSymmetricDefault }

func (k *key) origin() string {
	if k.External {
		return api.OriginTypeExternal
	}
	return api.OriginTypeAwsKms
}

// current returns the material that encrypts and signs, or nil before the first import.
func (k *key) current() *material {
	if len(k.Materials) == 0 {
		return nil
	}
	return &k.Materials[len(k.Materials)-1]
}

// allMaterials returns pointers to the key's materials, including a pending one.
func (k *key) allMaterials() []*material {
	var all []*material
	for i := range k.Materials {
		all = append(all, &k.Materials[i])
	}
	if k.Pending != nil {
		all = append(all, k.Pending)
	}
	return all
}

func (k *key) findMaterial(id string) *material {
	for _, m := range k.allMaterials() {
		if m.ID == id {
			return m
		}
	}
	return nil
}

// materialID identifies a secret within one key, so that a reimport can be compared with deleted material.
func (k *key) materialID(secret []byte) string {
	sum := sha256.Sum256(slices.Concat([]byte("spinifex kms material "+k.ID+" "), secret))
	return hex.EncodeToString(sum[:])
}

func (k *key) sealContext(materialID string) string {
	return "kms " + k.Account + " " + k.ID + " " + materialID
}

func (m *material) expired(now time.Time) bool { return !m.ValidTo.IsZero() && !now.Before(m.ValidTo) }

func (m *material) available(now time.Time) bool { return m.Sealed != "" && !m.expired(now) }

func (m *material) expirationModel() *string {
	if m.ValidTo.IsZero() {
		return new(api.ExpirationModelTypeKeyMaterialDoesNotExpire)
	}
	return new(api.ExpirationModelTypeKeyMaterialExpires)
}

func (s *Service) sealMaterial(k *key, secret []byte) (material, error) {
	id := k.materialID(secret)
	sealed, err := s.host.Sealer.Seal(secret, k.sealContext(id))
	return material{ID: id, Sealed: sealed, FirstSealingKey: s.host.Sealer.CurrentKeyID()}, err
}

func (s *Service) openMaterial(k *key, m *material) ([]byte, error) {
	secret, err := s.host.Sealer.Open(m.Sealed, k.sealContext(m.ID))
	if err != nil {
		unavailable := aws.Errorf(api.CodeKeyUnavailableException, "The material of %s cannot be read.", s.arn(k))
		unavailable.Status = 500
		return nil, unavailable.WithCause(fmt.Errorf("unseal key material: %w", err))
	}
	return secret, nil
}

func findAlias(snap *records.Snapshot, name string) *alias {
	return records.Find[alias](snap, resource.NameID(name))
}

// findKey returns a key by its ID, or nil if it does not exist or is deleted.
func findKey(snap *records.Snapshot, id string) *key {
	if k := records.Find[key](snap, id); k != nil && !k.deleted(time.Now()) {
		return k
	}
	return nil
}

func aliasesOf(snap *records.Snapshot, keyID string) []*alias {
	return slices.Collect(records.Where[alias](snap, byKey.Is(keyID)))
}

func grantsOf(snap *records.Snapshot, keyID string) []*grant {
	return slices.Collect(records.Where[grant](snap, byKey.Is(keyID)))
}

// byKey finds the aliases and grants of a key by its ID.
const byKey records.Field = "key"

// IndexTerms implements records.Indexed.
func (a *alias) IndexTerms() []records.Term { return []records.Term{byKey.Is(a.KeyID)} }

// IndexTerms implements records.Indexed.
func (g *grant) IndexTerms() []records.Term { return []records.Term{byKey.Is(g.KeyID)} }
