package volume

import (
	"context"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// defaultKMSKey is AWS's default key for volume encryption.
const defaultKMSKey = "alias/aws/ebs"

// GetEbsEncryptionByDefault returns the account's default encryption setting.
func (s *Service) GetEbsEncryptionByDefault(ctx context.Context, call *aws.Call,
	_ *api.GetEbsEncryptionByDefaultRequest) (*api.GetEbsEncryptionByDefaultResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	settings := resource.Value(records.Find[ec2api.Settings](v.Snapshot, ec2api.AccountSettings))
	return &api.GetEbsEncryptionByDefaultResult{EbsEncryptionByDefault: new(settings.EncryptVolumes)}, nil
}

// EnableEbsEncryptionByDefault turns the setting on. Encryption is not implemented, so the account can then create no
// volumes.
func (s *Service) EnableEbsEncryptionByDefault(ctx context.Context, call *aws.Call,
	_ *api.EnableEbsEncryptionByDefaultRequest) (*api.EnableEbsEncryptionByDefaultResult, error) {
	return &api.EnableEbsEncryptionByDefaultResult{EbsEncryptionByDefault: new(true)}, s.encryptVolumes(ctx, call, true)
}

// DisableEbsEncryptionByDefault turns the setting off.
func (s *Service) DisableEbsEncryptionByDefault(ctx context.Context, call *aws.Call,
	_ *api.DisableEbsEncryptionByDefaultRequest) (*api.DisableEbsEncryptionByDefaultResult, error) {
	return &api.DisableEbsEncryptionByDefaultResult{EbsEncryptionByDefault: new(false)}, s.encryptVolumes(ctx, call,
		false)
}

func (s *Service) encryptVolumes(ctx context.Context, call *aws.Call, on bool) error {
	_, err := update(ctx, s, call, func(c *Change) (*core.None, error) {
		settings, err := core.Edit[ec2api.Settings](c.Change, new(ec2api.AccountSettings))
		if err != nil { // the account has no settings record yet
			settings = &ec2api.Settings{Head: resource.Head{
				Account: call.Account,
				ID:      ec2api.AccountSettings,
				Created: c.Now,
			}}
		}
		settings.EncryptVolumes = on
		c.Put(settings)
		return &core.None{}, nil
	})
	return err
}

// GetEbsDefaultKmsKeyId returns AWS's default key alias.
func (s *Service) GetEbsDefaultKmsKeyId(context.Context, *aws.Call,
	*api.GetEbsDefaultKmsKeyIdRequest) (*api.GetEbsDefaultKmsKeyIdResult, error) {
	return &api.GetEbsDefaultKmsKeyIdResult{KmsKeyId: new(defaultKMSKey)}, nil
}
