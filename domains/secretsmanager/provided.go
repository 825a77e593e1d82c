package secretsmanager

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/secretsmanager/secretsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// PutManaged implements secretsapi.Secrets.
func (s *Service) PutManaged(ctx context.Context, managed secretsapi.Managed) (string, error) {
	c, err := retryStale(func() (*secret, error) { return s.putManaged(ctx, managed) })
	if err != nil {
		return "", err
	}
	return c.ARN, nil
}

func (s *Service) putManaged(ctx context.Context, managed secretsapi.Managed) (*secret, error) {
	seen, err := s.read(ctx, managed.Account, managed.Name)
	if isNotFound(err) {
		seen = s.newSecret(managed.Account, managed.Name, managed.Description)
	} else if err != nil {
		return nil, err
	}
	if err := seen.checkManaged(); err != nil {
		return nil, err
	}
	owner := seen.manager() + ".amazonaws.com"
	call := &aws.Call{Account: seen.Account, Region: s.host.Region, Principal: owner, Via: []string{owner}}
	if current := seen.version(seen.Stages[stageCurrent]); current != nil && seen.KeyID == managed.KeyARN {
		if plain, err := s.decrypt(ctx, call, seen, current); err == nil && string(plain) == managed.Value {
			return seen, nil
		}
	}
	wanted := *seen
	wanted.KeyID = managed.KeyARN
	id := cmp.Or(seen.Rotation.Run.Token, resource.NewUUID())
	d, err := s.newDraft(ctx, call, &wanted, &value{id: id, plain: []byte(managed.Value)})
	if err != nil {
		return nil, err
	}
	return s.write(ctx, seen.Account, func(tx *records.Tx) (*secret, error) {
		now := time.Now().UTC()
		c := records.Edit[secret](tx, seen.Account, seen.ID)
		if c == nil {
			c = s.newSecret(seen.Account, seen.Name, managed.Description)
			c.ARN = seen.ARN
			if s.rotators[c.manager()] != nil && s.host.FormatEnabled(formats.Functions) {
				c.enableRotation("", rotationRules{Days: managedRotationDays}, now)
			}
		} else if c.Rotation.Run.Token != seen.Rotation.Run.Token {
			return nil, errStale
		} else if c.Rotation != (rotation{}) {
			c.finishRotation(now)
		}
		c.KeyID = managed.KeyARN
		return c, c.add(d, nil)
	})
}

// DeleteManaged implements secretsapi.Secrets.
func (s *Service) DeleteManaged(ctx context.Context, account, name string) error {
	_, err := s.edit(ctx, &aws.Call{Account: account}, name, func(c *secret) error {
		c.Purge = time.Now()
		return c.checkManaged()
	})
	if isNotFound(err) {
		return nil
	}
	return err
}

func (c *secret) checkManaged() error {
	if c.manager() == "" {
		return fmt.Errorf("%q is not the name of a managed secret", c.Name)
	}
	return nil
}
