package catalog

import (
	"bytes"
	"compress/flate"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	// partSize keeps a sealed part below the longest text that a Sealer opens.
	partSize = 512 << 10
	// cachedTextBytes bounds the parsed definitions by the length of their texts.
	cachedTextBytes = 16 << 20
	cacheTime       = time.Hour
)

type parsedDefinition struct {
	definition *asl.Definition
	size       int
}

// sealContext does not have the revision's ID, so that a new revision can take over the parts of the previous one.
func sealContext(r *Revision, part int) string {
	return fmt.Sprintf("states definition %s %s %d", r.MachineARN, r.Digest, part)
}

// SetText stores a definition in a new revision, which must have its MachineARN and Encryption.
func (c *Catalog) SetText(ctx context.Context, as aws.Identity, r *Revision, text string) error {
	secret, err := c.host.Sealer.Derive("states definition digest")
	if err != nil {
		return err
	}
	digest := hmac.New(sha256.New, secret)
	digest.Write([]byte(r.MachineARN + " " + text))
	r.Digest = hex.EncodeToString(digest.Sum(nil))

	// Lower levels leave text without repetition, such as base64, uncompressed, which counts against the account.
	const level = 7
	// None of these calls can fail with a valid level and a buffer.
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, level)
	_, _ = io.WriteString(w, text)
	_ = w.Close()

	data, err := c.Cipher(r.Encryption, as).Encrypt(ctx, compressed.Bytes())
	if err != nil {
		return err
	}
	return c.Seal(r, data)
}

// Seal sets a revision's Parts. It is the inverse of Unseal.
func (c *Catalog) Seal(r *Revision, data []byte) error {
	r.Parts = nil
	for part := range slices.Chunk(data, partSize) {
		sealed, err := c.host.Sealer.Seal(part, sealContext(r, len(r.Parts)))
		if err != nil {
			return fmt.Errorf("seal the definition of %s: %w", r.MachineARN, err)
		}
		r.Parts = append(r.Parts, Part{Sealed: sealed})
	}
	return nil
}

// Unseal returns a revision's compressed definition, still encrypted with the customer's key if it has one. Unlike a
// copy of Parts, it remains usable after a rotation of the sealing key.
func (c *Catalog) Unseal(r *Revision) ([]byte, error) {
	var data []byte
	for i, part := range r.Parts {
		opened, err := c.host.Sealer.Open(part.Sealed, sealContext(r, i))
		if err != nil {
			return nil, fmt.Errorf("open the definition of %s: %w", r.MachineARN, err)
		}
		data = append(data, opened...)
	}
	return data, nil
}

// Text returns a revision's definition as the user sent it. With a customer's key, the identity needs kms:Decrypt.
func (c *Catalog) Text(ctx context.Context, as aws.Identity, r *Revision) (string, error) {
	data, err := c.Unseal(r)
	if err != nil {
		return "", err
	}
	data, err = c.Cipher(r.Encryption, as).Decrypt(ctx, data)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(flate.NewReader(bytes.NewReader(data)))
	if err != nil {
		return "", fmt.Errorf("decompress the definition of %s: %w", r.MachineARN, err)
	}
	return string(text), nil
}

// Definition returns a revision's parsed definition, which is shared. It decrypts as the revision's role.
func (c *Catalog) Definition(ctx context.Context, r *Revision) (*asl.Definition, error) {
	now := time.Now()
	if cached, ok := c.parsed.Get(r.ID, now); ok {
		return cached.definition, nil
	}
	text, err := c.Text(ctx, r.AsRole(), r)
	if err != nil {
		return nil, err
	}
	definition := asl.ParseStored(text)
	if definition == nil { // the diagnostics would quote the definition in logs
		return nil, fmt.Errorf("this release cannot parse revision %s of %s", r.ID, r.MachineARN)
	}
	life := cacheTime
	if r.Encryption != nil {
		life = r.Encryption.reusePeriod()
	}
	c.parsed.Put(r.ID, parsedDefinition{definition: definition, size: len(text) + recordOverhead}, now.Add(life))
	return definition, nil
}
