package kms

import (
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const aliasPrefix = "alias/"

func (s *Service) keys() resource.Type[*key] {
	return resource.Type[*key]{
		Service:  api.Service,
		Name:     kindKey,
		Region:   s.host.Region,
		Records:  s.records,
		Lookup:   s.lookup,
		NotFound: keyNotFound,
		Hidden:   func(_ *records.Snapshot, k *key) bool { return k.deleted(time.Now()) },
		Tags:     tagRules(),
		BeforeTagging: func(_ *records.Snapshot, k *key, _ []resource.Tag, _ []string) error {
			return s.checkNotPendingDeletion(k)
		},
		Policy:         func(k *key) resource.Policy { return k.Policy },
		PolicyRequired: true,
		Describe:       s.describeForAuthorization,
	}
}

func arnOf(region, account, name string) string {
	return aws.ARN{Service: api.Service, Region: region, Account: account, Resource: name}.String()
}

func (s *Service) arn(k *key) string { return arnOf(s.host.Region, k.Account, "key/"+k.ID) }

func keyNotFound(arn string) error {
	return aws.Errorf(api.CodeNotFoundException, "Key '%s' does not exist", resource.Clip(arn))
}

// aliasName returns the alias that a key identifier names, such as "alias/app", or "" if it names none.
func aliasName(keyID string) string {
	if arn, err := aws.ParseARN(keyID); err == nil {
		keyID = arn.Resource
	}
	if !strings.HasPrefix(keyID, aliasPrefix) {
		return ""
	}
	return keyID
}

// lookup finds a key of one account by its ID or ARN, or by an alias's name or ARN.
func (s *Service) lookup(snap *records.Snapshot, keyID string) (*key, error) {
	prefix := arnOf(s.host.Region, snap.Account, "")
	name, isARN := strings.CutPrefix(keyID, prefix)
	if !isARN && strings.HasPrefix(keyID, "arn:") {
		return nil, aws.Errorf(api.CodeNotFoundException, "Invalid arn %s", resource.Clip(keyID))
	}
	if strings.HasPrefix(name, aliasPrefix) {
		if a := findAlias(snap, name); a != nil {
			if k := findKey(snap, a.KeyID); k != nil {
				return k, nil
			}
		}
		return nil, aws.Errorf(api.CodeNotFoundException, "Alias %s is not found.", resource.Clip(prefix+name))
	}
	if !isARN {
		name = "key/" + name
	}
	if id, isKey := strings.CutPrefix(name, "key/"); isKey {
		if k := findKey(snap, id); k != nil {
			return k, nil
		}
	}
	return nil, keyNotFound(prefix + name)
}

// checkOwner refuses an operation that does not work across accounts, whatever the key policy allows.
func (s *Service) checkOwner(call *aws.Call, arn string) error {
	if s.keys().Owner(call, arn) != call.Account {
		return aws.Errorf(kmsapi.CodeAccessDenied, "This operation cannot be called on a key of another account.")
	}
	return nil
}

// ownKey reads a key of the caller's account.
func (s *Service) ownKey(ctx context.Context, call *aws.Call, arn string) (*key, error) {
	if err := s.checkOwner(call, arn); err != nil {
		return nil, err
	}
	return s.keys().Get(ctx, call, arn)
}

// editKey changes a key of the caller's account.
func (s *Service) editKey(ctx context.Context, call *aws.Call, arn string, change func(*key) error) (*key, error) {
	if err := s.checkOwner(call, arn); err != nil {
		return nil, err
	}
	return s.keys().Edit(ctx, call, arn, func(_ *records.Tx, k *key) error { return change(k) })
}

// usableKey reads an enabled key for a cryptographic operation. An empty usage accepts any.
func (s *Service) usableKey(ctx context.Context, call *aws.Call, arn, usage, operation string) (*key, error) {
	k, err := s.keys().Get(ctx, call, arn)
	if err != nil {
		return nil, err
	}
	if err := s.checkUsable(k); err != nil {
		return nil, err
	}
	if usage != "" && k.Usage != usage {
		return nil, aws.Errorf(api.CodeInvalidKeyUsageException,
			"%s key usage is %s which is not valid for %s.", s.arn(k), k.Usage, operation)
	}
	if usage != "" {
		s.noteUse(k)
	}
	return k, nil
}

func (s *Service) checkUsable(k *key) error { return kmsapi.StateError(s.arn(k), k.state(time.Now())) }

func (s *Service) checkNotPendingDeletion(k *key) error {
	if k.DeleteAt.IsZero() {
		return nil
	}
	return kmsapi.StateError(s.arn(k), api.KeyStatePendingDeletion)
}
