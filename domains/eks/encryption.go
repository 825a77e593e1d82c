package eks

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// diskService is the service through which disks use KMS. The key alias/aws/ebs accepts no other.
	diskService = "ec2"
	diskContext = "aws:ebs:id"
)

// dataKeys creates and unwraps the keys of Secrets and disks.
func (s *Service) dataKeys() *volumekeys.Keys { return volumekeys.New(s.KMS, s.FormatEnabled) }

// keyError converts a KMS error to an EKS error.
func keyError(kmsKey string, err error) error {
	refused, ok := kmsapi.AsError(err)
	switch {
	case !ok:
		return resource.StoreError(api.Service, err)
	case errors.Is(err, kmsapi.ErrNotEnabled):
		return untimely(formats.NotEnabled, "Encryption with KMS keys")
	}
	return invalid("The KMS key %s cannot be used: %s", resource.Clip(kmsKey), refused.Message)
}

// discardKey retires the grant of a key that a request has created, unless the request has or may have stored the key.
func (s *Service) discardKey(ctx context.Context, key machinesapi.VolumeKey, stored bool, outcome error) {
	if outcome == nil && stored || outcome != nil && refusal(outcome) == nil {
		return
	}
	if err := s.dataKeys().Retire(ctx, key); err != nil {
		s.Log.Warn("cannot retire an unused KMS grant", "key", key.KMSKey, "error", err)
	}
}

// diskKMSKey applies an account's EBS settings to a request. It returns "" for a disk that is not to be encrypted.
func diskKMSKey(networks *records.Snapshot, encrypted bool, kmsKey string) string {
	settings := value(records.Find[ec2api.Settings](networks, ec2api.AccountSettings))
	switch {
	case kmsKey != "":
		return kmsKey
	case !encrypted && !settings.EncryptVolumes:
		return ""
	case settings.VolumeKey != "":
		return settings.VolumeKey
	}
	return kmsapi.AliasEBS
}

// setNodeKey gives a shape the key for its nodes' disks. It reuses one of the group's if it can, and otherwise returns
// the new key, which the caller stores in the group or discards.
func (s *Service) setNodeKey(ctx context.Context, call *aws.Call, g *nodegroup,
	sh *shape) (created machinesapi.VolumeKey, err error) {
	if sh.kmsKey == "" {
		return created, nil
	}
	keys := s.dataKeys()
	resolved, err := keys.Resolve(ctx, call, diskService, sh.kmsKey)
	if err != nil {
		return created, keyError(sh.kmsKey, err)
	}
	for _, key := range g.Keys {
		if key.KMSKey == resolved.ARN && keys.Check(ctx, key) == nil {
			sh.Key = key
			return created, nil
		}
	}
	sh.Key, err = keys.Create(ctx, volumekeys.Request{
		Caller: call, Service: diskService, KMSKey: resolved.ARN,
		ContextName: diskContext, ContextValue: resource.NewID("eks-nodes-"),
	})
	return sh.Key, keyError(sh.kmsKey, err)
}

func (g *nodegroup) addKey(key machinesapi.VolumeKey) {
	if !key.IsZero() {
		g.Keys = append(g.Keys, key)
	}
}

// retireKeys retires the grants of a node group, or of a cluster and the groups that it still has.
func (t *teardown) retireKeys(ctx context.Context) error {
	var err error
	wholeCluster := t.duty.kind == kindCluster
	if wholeCluster {
		err = t.dataKeys().Retire(ctx, t.cluster.SecretsKey)
	}
	for _, g := range within[nodegroup](t.Snapshot, t.cluster.ID) {
		if !wholeCluster && g.ID != t.duty.id {
			continue
		}
		for _, key := range g.Keys {
			err = errors.Join(err, t.dataKeys().Retire(ctx, key))
		}
	}
	return err
}
