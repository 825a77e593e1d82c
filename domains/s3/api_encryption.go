package s3

import (
	"context"

	"github.com/mulgadc/spinifex/domains/s3/index"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// sseS3 is the one kind of server-side encryption that is accepted, because common configurations ask for it. It is
// recorded and reported; no bytes are encrypted.
const sseS3 = "AES256"

// getBucketEncryption reports no default, unlike AWS: nobody is told of encryption who has not asked for it.
func (s *Service) getBucketEncryption(_ context.Context, r *request,
	_ *api.GetBucketEncryptionRequest) (*api.GetBucketEncryptionOutput, error) {
	if r.bucket.Encryption == nil {
		return nil, notConfigured(r.bucket, "ServerSideEncryptionConfigurationNotFoundError",
			"The server side encryption configuration was not found")
	}
	return &api.GetBucketEncryptionOutput{ServerSideEncryptionConfiguration: r.bucket.Encryption}, nil
}

func (s *Service) putBucketEncryption(ctx context.Context, r *request,
	in *api.PutBucketEncryptionRequest) (*none, error) {
	c := in.ServerSideEncryptionConfiguration
	if len(c.Rules) != 1 || len(resource.Value(c.Rules[0].BlockedEncryptionTypes).EncryptionType) > 2 {
		return nil, malformedXML("there must be one Rule, with each EncryptionType once.")
	}
	rule := &c.Rules[0]
	if d := rule.ApplyServerSideEncryptionByDefault; d != nil && *d.SSEAlgorithm != sseS3 {
		return nil, notImplemented("server-side encryption with KMS keys (SSE-KMS)")
	} else if d != nil && resource.Value(d.KMSMasterKeyID) != "" {
		return nil, withElement(
			invalidArgument("a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms"),
			"ArgumentName", "ApplyServerSideEncryptionByDefault")
	}
	rule.BucketKeyEnabled = new(resource.Value(rule.BucketKeyEnabled))
	return s.configure(ctx, r, func(b *bucket) { b.Encryption = c })
}

func (s *Service) deleteBucketEncryption(ctx context.Context, r *request,
	_ *api.DeleteBucketEncryptionRequest) (*none, error) {
	return s.configure(ctx, r, func(b *bucket) { b.Encryption = nil })
}

// encryptionOf is the x-amz-server-side-encryption of an answer.
func encryptionOf(a index.Attributes) *string { return optional(a.Headers[encryptionHeader]) }
