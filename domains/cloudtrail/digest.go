package cloudtrail

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	digestInterval     = time.Hour
	hashAlgorithm      = "SHA-256"
	signatureAlgorithm = "SHA256withRSA"
)

// logFile describes a delivered file as a digest does.
type logFile struct {
	Bucket    string `json:"s3Bucket"`
	Key       string `json:"s3Object"`
	Hash      string `json:"hashValue"`
	Algorithm string `json:"hashAlgorithm"`
	Newest    string `json:"newestEventTime"`
	Oldest    string `json:"oldestEventTime"`
}

// digestChain has what the next digest needs. It is zero while the trail writes no digests.
type digestChain struct {
	Start time.Time `json:"start,omitzero"`
	Files []logFile `json:"files,omitzero"`
	// Previous is the last digest, and Signature its signature in hex.
	Previous  logFile `json:"previous,omitzero"`
	Signature string  `json:"signature,omitzero"`
}

func hashOf(document []byte) string { return fmt.Sprintf("%x", sha256.Sum256(document)) }

// deliverDigest writes a digest if one is due. The final one ends the chain.
func (d *delivery) deliverDigest(ctx context.Context, final bool) error {
	p := &d.progress
	if final && len(p.Chain.Files) == 0 {
		p.Chain = digestChain{}
		p.Digest.Error = ""
		return nil
	}
	if !final && time.Since(p.Chain.Start) < digestInterval && len(p.Chain.Files) < maxListedFiles {
		return nil
	}
	next, err := d.service.putDigest(ctx, d.trail, p.Chain)
	if p.Digest.note(err) != nil {
		return err
	}
	p.Chain = next
	if final {
		p.Chain = digestChain{}
	}
	return nil
}

// putDigest signs and stores a digest, and returns the chain that continues from it.
func (s *Service) putDigest(ctx context.Context, t *trail, chain digestChain) (digestChain, error) {
	key, err := s.signingKey(ctx)
	if err != nil || key == nil {
		return chain, cmp.Or(err, errors.New("the key that signs digests is missing"))
	}
	end := time.Now().UTC().Truncate(time.Second)
	if !end.After(chain.Start) { // it would overwrite the previous digest
		end = chain.Start.Add(time.Second)
	}
	name := t.Name + "_" + s.host.Region + end.Format("_20060102T150405Z")
	self := logFile{Bucket: t.Settings.Bucket, Key: s.objectKey(t, digestFolder, end, name), Algorithm: hashAlgorithm}
	for _, file := range chain.Files {
		self.Newest = max(self.Newest, file.Newest)
		self.Oldest = min(cmp.Or(self.Oldest, file.Oldest), file.Oldest)
	}
	document, err := json.Marshal(map[string]any{
		"awsAccountId":                t.Account,
		"digestStartTime":             chain.Start,
		"digestEndTime":               end,
		"digestS3Bucket":              self.Bucket,
		"digestS3Object":              self.Key,
		"digestPublicKeyFingerprint":  key.fingerprint(),
		"digestSignatureAlgorithm":    signatureAlgorithm,
		"newestEventTime":             resource.Optional(self.Newest),
		"oldestEventTime":             resource.Optional(self.Oldest),
		"previousDigestS3Bucket":      resource.Optional(chain.Previous.Bucket),
		"previousDigestS3Object":      resource.Optional(chain.Previous.Key),
		"previousDigestHashValue":     resource.Optional(chain.Previous.Hash),
		"previousDigestHashAlgorithm": resource.Optional(chain.Previous.Algorithm),
		"previousDigestSignature":     resource.Optional(chain.Signature),
		"logFiles":                    append([]logFile{}, chain.Files...),
	})
	if err != nil {
		return chain, err
	}
	self.Hash = hashOf(document)
	previous := cmp.Or(chain.Signature, "null")
	lines := []string{end.Format(time.RFC3339), self.Bucket + "/" + self.Key, self.Hash, previous}
	signature, err := s.sign(key, strings.Join(lines, "\n"))
	if err != nil {
		return chain, err
	}
	metadata := map[string]string{"signature": signature, "signature-algorithm": signatureAlgorithm}
	_, err = s.putObject(ctx, t, self.Key, document, metadata)
	return digestChain{Start: end, Previous: self, Signature: signature}, err
}
