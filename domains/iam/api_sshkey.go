package iam

import (
	"context"
	"crypto/md5" //nolint:gosec // the fingerprint that AWS and older clients of SSH show
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
)

// maxSSHKeys is how many SSH public keys a user may have.
const maxSSHKeys = 5

// sshKey is a public key of a user for SSH.
type sshKey struct {
	ID       string    `json:"id"` // APKA…
	Body     string    `json:"body"`
	Status   string    `json:"status"`
	Uploaded time.Time `json:"uploaded"`
}

// parseSSHKey reads an RSA key in the form of ssh-keygen or in PEM.
func parseSSHKey(text string) (ssh.PublicKey, error) {
	refused := aws.Errorf(api.CodeInvalidPublicKeyException,
		"The public key must be an RSA key of 2048 bits or more, in OpenSSH (ssh-rsa) or PEM format.")
	var key ssh.PublicKey
	if block, _ := pem.Decode([]byte(text)); block != nil {
		public, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, refused
		}
		if key, err = ssh.NewPublicKey(public); err != nil {
			return nil, refused
		}
	} else {
		var err error
		if key, _, _, _, err = ssh.ParseAuthorizedKey([]byte(text)); err != nil {
			return nil, refused
		}
	}
	with, ok := key.(ssh.CryptoPublicKey)
	if !ok {
		return nil, refused
	}
	if public, ok := with.CryptoPublicKey().(*rsa.PublicKey); !ok || public.N.BitLen() < 2048 {
		return nil, refused
	}
	return key, nil
}

func fingerprint(key ssh.PublicKey) string {
	sum := md5.Sum(key.Marshal()) //nolint:gosec // no protection, a name
	var parts []string
	for _, b := range sum {
		parts = append(parts, hex.EncodeToString([]byte{b}))
	}
	return strings.Join(parts, ":")
}

// answer is the key as clients get it, in the encoding SSH or PEM, or as it came for "".
func (k *sshKey) answer(user, encoding string) (*api.SSHPublicKey, error) {
	key, err := parseSSHKey(k.Body)
	if err != nil {
		return nil, err
	}
	body := k.Body
	switch encoding {
	case api.EncodingTypeSSH:
		body = strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	case api.EncodingTypePEM:
		der, err := x509.MarshalPKIXPublicKey(key.(ssh.CryptoPublicKey).CryptoPublicKey())
		if err != nil {
			return nil, err
		}
		body = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	}
	return &api.SSHPublicKey{
		UserName: &user, SSHPublicKeyId: new(k.ID), SSHPublicKeyBody: &body, Status: new(k.Status), UploadDate: new(k.Uploaded), Fingerprint: new(fingerprint(key)),
	}, nil
}

// changeSSHKeys changes the keys of a user, the caller where none is named, and returns the user's name.
func (s *Service) changeSSHKeys(ctx context.Context, call *aws.Call, name *string, change func([]sshKey) ([]sshKey, error)) (string, error) {
	user, err := orCaller(call, name)
	if err != nil {
		return "", err
	}
	u, err := s.users.change(ctx, call.Account, user, func(u *userRecord) (err error) {
		u.SSH, err = change(u.SSH)
		return err
	})
	if err != nil {
		return "", err
	}
	return u.Name, nil
}

// sshKeyAt finds a key.
func sshKeyAt(keys []sshKey, id *string) (int, error) {
	i := slices.IndexFunc(keys, func(k sshKey) bool { return k.ID == value(id) })
	if i < 0 {
		return 0, aws.Errorf(api.CodeNoSuchEntityException, "The Public Key with id %s cannot be found.", value(id))
	}
	return i, nil
}

// UploadSSHPublicKey gives a user a public key.
func (s *Service) UploadSSHPublicKey(ctx context.Context, call *aws.Call, in *api.UploadSSHPublicKeyRequest) (*api.UploadSSHPublicKeyResponse, error) {
	key, err := parseSSHKey(value(in.SSHPublicKeyBody))
	if err != nil {
		return nil, err
	}
	id, err := newID("APKA")
	if err != nil {
		return nil, err
	}
	made := sshKey{ID: id, Body: value(in.SSHPublicKeyBody), Status: statusActive, Uploaded: now()}
	user, err := s.changeSSHKeys(ctx, call, in.UserName, func(keys []sshKey) ([]sshKey, error) {
		if len(keys) >= maxSSHKeys {
			return nil, exceeded("SSHPublicKeysPerUser", maxSSHKeys)
		}
		for _, k := range keys {
			if have, err := parseSSHKey(k.Body); err == nil && fingerprint(have) == fingerprint(key) {
				return nil,
					aws.Errorf(api.CodeDuplicateSSHPublicKeyException, "The user already has this SSH public key.")
			}
		}
		return append(keys, made), nil
	})
	if err != nil {
		return nil, err
	}
	out, err := made.answer(user, "")
	return &api.UploadSSHPublicKeyResponse{SSHPublicKey: out}, err
}

// GetSSHPublicKey answers a public key of a user in the encoding that is asked for.
func (s *Service) GetSSHPublicKey(ctx context.Context, call *aws.Call, in *api.GetSSHPublicKeyRequest) (*api.GetSSHPublicKeyResponse, error) {
	u, err := s.users.get(ctx, call.Account, value(in.UserName))
	if err != nil {
		return nil, err
	}
	i, err := sshKeyAt(u.value.SSH, in.SSHPublicKeyId)
	if err != nil {
		return nil, err
	}
	out, err := u.value.SSH[i].answer(u.value.Name, value(in.Encoding))
	return &api.GetSSHPublicKeyResponse{SSHPublicKey: out}, err
}

// ListSSHPublicKeys answers the public keys of a user without their texts.
func (s *Service) ListSSHPublicKeys(ctx context.Context, call *aws.Call, in *api.ListSSHPublicKeysRequest) (*api.ListSSHPublicKeysResponse, error) {
	if aboutRoot(call, in.UserName) { // has none
		return &api.ListSSHPublicKeysResponse{SSHPublicKeys: []api.SSHPublicKeyMetadata{}, IsTruncated: new(false)}, nil
	}
	user, err := orCaller(call, in.UserName)
	if err != nil {
		return nil, err
	}
	u, err := s.users.get(ctx, call.Account, user)
	if err != nil {
		return nil, err
	}
	page, next, more, err := pageOf(s, call.Account, u.value.SSH, func(k sshKey) string { return k.ID }, in.Marker, in.MaxItems, "ssh", user)
	return &api.ListSSHPublicKeysResponse{SSHPublicKeys: each(page, func(k sshKey) api.SSHPublicKeyMetadata {
		return api.SSHPublicKeyMetadata{SSHPublicKeyId: new(k.ID), Status: new(k.Status), UploadDate: new(k.Uploaded), UserName: new(u.value.Name)}
	}), Marker: next, IsTruncated: more}, err
}

// UpdateSSHPublicKey makes a public key active or inactive.
func (s *Service) UpdateSSHPublicKey(ctx context.Context, call *aws.Call, in *api.UpdateSSHPublicKeyRequest) (*none, error) {
	if status := value(in.Status); status != statusActive && status != statusInactive {
		return nil, invalid("The status of an SSH public key must be Active or Inactive.")
	}
	_, err := s.changeSSHKeys(ctx, call, in.UserName, func(keys []sshKey) ([]sshKey, error) {
		i, err := sshKeyAt(keys, in.SSHPublicKeyId)
		if err == nil {
			keys[i].Status = value(in.Status)
		}
		return keys, err
	})
	return &none{}, err
}

// DeleteSSHPublicKey takes a public key from a user.
func (s *Service) DeleteSSHPublicKey(ctx context.Context, call *aws.Call, in *api.DeleteSSHPublicKeyRequest) (*none, error) {
	_, err := s.changeSSHKeys(ctx, call, in.UserName, func(keys []sshKey) ([]sshKey, error) {
		i, err := sshKeyAt(keys, in.SSHPublicKeyId)
		if err != nil {
			return nil, err
		}
		return slices.Delete(slices.Clone(keys), i, i+1), nil
	})
	return &none{}, err
}
