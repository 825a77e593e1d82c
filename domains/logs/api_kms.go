package logs

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// AssociateKmsKey encrypts a group's new events with a KMS key. Earlier events keep their key.
func (s *Service) AssociateKmsKey(ctx context.Context, call *aws.Call, in *api.AssociateKmsKeyRequest) (*none, error) {
	if err := checkKeyTarget(in.LogGroupName, in.ResourceIdentifier); err != nil {
		return nil, err
	}
	g, err := s.store.Group(ctx, call.Account, groupOf(call, in))
	if err != nil {
		return nil, err
	}
	key, err := s.newGroupKey(ctx, call, g.Name, *in.KmsKeyId)
	if err != nil {
		return nil, err
	}
	return s.edit(ctx, call, in, func(g *store.Group) {
		// Chunks under different data keys are never merged, so a repeated call keeps the key.
		if g.Key == nil || g.Key.KMSKey != key.KMSKey {
			g.Key = key
		}
	})
}

// DisassociateKmsKey encrypts a group's new events with the cloud's own key. Earlier events still need the KMS key.
func (s *Service) DisassociateKmsKey(ctx context.Context, call *aws.Call,
	in *api.DisassociateKmsKeyRequest) (*none, error) {
	if err := checkKeyTarget(in.LogGroupName, in.ResourceIdentifier); err != nil {
		return nil, err
	}
	return s.edit(ctx, call, in, func(g *store.Group) { g.Key = nil })
}

func checkKeyTarget(name, identifier *string) error {
	switch {
	case (name == nil) == (identifier == nil):
		return invalid("Exactly one of logGroupName and resourceIdentifier must be specified.")
	case strings.HasSuffix(resource.Value(identifier), ":query-result:*"):
		return invalid("A key for query results is not supported: they are encrypted with the keys of their log " +
			"groups. resourceIdentifier must be the ARN of a log group.")
	}
	return nil
}

// newGroupKey returns a data key for a group, or AWS's error for a key that the group cannot use.
func (s *Service) newGroupKey(ctx context.Context, call *aws.Call, group, keyID string) (*store.DataKey, error) {
	if !s.host.FormatEnabled(formats.SealedFields) {
		return nil, invalid(formats.NotEnabled, "kmsKeyId")
	}
	if !strings.HasPrefix(keyID, "arn:") {
		return nil, invalid("kmsKeyId must be the ARN of a symmetric KMS key.")
	}
	if err := s.authorizeAssociation(ctx, call, keyID); err != nil {
		return nil, err
	}
	groupARN := logsapi.GroupARN(s.host.Region, call.Account, group)
	key, err := s.keys.generate(ctx, keyID, groupARN)
	refusal, refused := kmsapi.AsError(err)
	switch {
	case errors.Is(err, kmsapi.ErrNotFound), errors.Is(err, kmsapi.ErrDenied):
		return nil, aws.Errorf(kmsapi.CodeAccessDenied,
			"The specified KMS key does not exist or is not allowed to be used with Arn '%s'", groupARN)
	case refused:
		return nil, invalid("The specified KMS key cannot be used: %s", refusal.Message)
	case err != nil:
		return nil, kmsUnavailable(err)
	}
	return key, nil
}

// authorizeAssociation checks that the caller may describe a key. It leaves the key's other faults to its first use.
func (s *Service) authorizeAssociation(ctx context.Context, call *aws.Call, keyID string) error {
	if !kmsapi.CanCheckCaller(call) {
		return nil
	}
	_, err := s.keys.kms.Resolve(ctx, aws.Identity{Service: signingName + ".amazonaws.com", Caller: call}, keyID)
	refusal, refused := kmsapi.AsError(err)
	switch {
	case errors.Is(err, kmsapi.ErrDenied):
		return aws.Errorf(kmsapi.CodeAccessDenied, "%s", refusal.Message)
	case err != nil && !refused:
		return kmsUnavailable(err)
	}
	return nil
}
