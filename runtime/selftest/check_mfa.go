package selftest

import (
	"context"
	"encoding/base64"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/totp"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const mfaPolicy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:GetUser","Resource":"*",
	"Condition":{"Bool":{"aws:MultiFactorAuthPresent":"true"}}}}`

// issuedKeys are an access key of IAM or a session of STS.
type issuedKeys struct {
	ID     string `xml:"AccessKeyId"`
	Secret string `xml:"SecretAccessKey"`
	Token  string `xml:"SessionToken"`
}

func (c *client) withKeys(keys issuedKeys) *client {
	other := *c
	other.keys = sigv4.Credentials{AccessKeyID: keys.ID, Secret: keys.Secret, SessionToken: keys.Token}
	return &other
}

// checkMFA makes a call that needs MFA through the node's gateway, and checks that a code works only once.
func (s *session) checkMFA(ctx context.Context, t *target) error {
	if err := s.requireFormat(ctx, formats.MFADevices); err != nil {
		return err
	}
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	name := uniqueName()
	user, err := s.createMFAUser(ctx, gateway, name)
	if err != nil {
		return err
	}
	serial, seed, err := enrolDevice(ctx, gateway, name)
	if err != nil {
		return err
	}
	code, err := totp.Code(seed, totp.Step(time.Now()))
	if err != nil {
		return err
	}
	var out struct {
		Keys issuedKeys `xml:"GetSessionTokenResult>Credentials"`
	}
	withCode := params{"SerialNumber": serial, "TokenCode": code}
	if err := user.query(ctx, "sts", "GetSessionToken", withCode, &out); err != nil {
		return err
	}
	if err := gateway.withKeys(out.Keys).query(ctx, "iam", "GetUser", nil, nil); err != nil {
		return during("with MFA", err)
	}
	withoutMFA := user.query(ctx, "iam", "GetUser", nil, nil)
	reused := user.query(ctx, "sts", "GetSessionToken", withCode, nil)
	return errors.Join(
		during("without MFA", expectDenial(withoutMFA, "AccessDenied")),
		during("with a used code", expectDenial(reused, "MultiFactorAuthentication failed")),
	)
}

// createMFAUser returns the client of a new user with mfaPolicy, once the gateway knows the user's key.
func (s *session) createMFAUser(ctx context.Context, gateway *client, name string) (*client, error) {
	if err := gateway.query(ctx, "iam", "CreateUser", params{"UserName": name}, nil); err != nil {
		return nil, err
	}
	policy := params{"UserName": name, "PolicyName": resourceName, "PolicyDocument": mfaPolicy}
	if err := gateway.query(ctx, "iam", "PutUserPolicy", policy, nil); err != nil {
		return nil, err
	}
	var out struct {
		Keys issuedKeys `xml:"CreateAccessKeyResult>AccessKey"`
	}
	if err := gateway.query(ctx, "iam", "CreateAccessKey", params{"UserName": name}, &out); err != nil {
		return nil, err
	}
	user := gateway.withKeys(out.Keys)
	return user, s.settle(ctx, func(ctx context.Context) error {
		return user.query(ctx, "sts", "GetCallerIdentity", nil, nil)
	})
}

// enrolDevice gives a user a new device. It uses past codes, so that the current one is valid without waiting.
func enrolDevice(ctx context.Context, gateway *client, user string) (serial, seed string, err error) {
	var device struct {
		Serial string `xml:"CreateVirtualMFADeviceResult>VirtualMFADevice>SerialNumber"`
		Seed   string `xml:"CreateVirtualMFADeviceResult>VirtualMFADevice>Base32StringSeed"`
	}
	err = gateway.query(ctx, "iam", "CreateVirtualMFADevice", params{"VirtualMFADeviceName": user}, &device)
	if err != nil {
		return "", "", err
	}
	decoded, err := base64.StdEncoding.DecodeString(device.Seed)
	if err != nil {
		return "", "", during("decode the device's seed", err)
	}
	seed = string(decoded)
	in := params{"UserName": user, "SerialNumber": device.Serial}
	now := totp.Step(time.Now())
	for member, step := range map[string]int64{"AuthenticationCode1": now - 2, "AuthenticationCode2": now - 1} {
		if in[member], err = totp.Code(seed, step); err != nil {
			return "", "", err
		}
	}
	return device.Serial, seed, gateway.query(ctx, "iam", "EnableMFADevice", in, nil)
}
