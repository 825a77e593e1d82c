package instance

import (
	"bytes"
	"crypto/ed25519"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

const maxKeyMaterial = 16 << 10

// generateKey generates a key pair and returns its private key as PEM.
func generateKey(typ string) (key ec2api.KeyPair, private []byte, err error) {
	if typ == api.KeyTypeEd25519 {
		public, secret, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			return key, nil, err
		}
		block, err := ssh.MarshalPrivateKey(secret, "")
		if err != nil {
			return key, nil, err
		}
		key, err = describeKey(public)
		return key, pem.EncodeToMemory(block), err
	}
	secret, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return key, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		return key, nil, err
	}
	key, err = describeKey(&secret.PublicKey)
	sum := sha1.Sum(der) // AWS fingerprints the private key of RSA pairs that it generates
	key.Fingerprint = colonHex(sum[:])
	return key, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(secret)}), err
}

// describeKey fills in the type, the OpenSSH form and AWS's fingerprint of a public key.
func describeKey(public any) (key ec2api.KeyPair, err error) {
	encoded, err := ssh.NewPublicKey(public)
	if err != nil {
		return key, badKey("only RSA and ED25519 keys are supported")
	}
	key.PublicKey = string(bytes.TrimSpace(ssh.MarshalAuthorizedKey(encoded)))
	switch public.(type) {
	case ed25519.PublicKey:
		sum := sha256.Sum256(encoded.Marshal())
		key.Type = api.KeyTypeEd25519
		key.Fingerprint = base64.StdEncoding.EncodeToString(sum[:])
	case *rsa.PublicKey:
		der, err := x509.MarshalPKIXPublicKey(public)
		if err != nil {
			return key, err
		}
		sum := md5.Sum(der)
		key.Type, key.Fingerprint = api.KeyTypeRsa, colonHex(sum[:])
	default:
		return key, badKey("only RSA and ED25519 keys are supported")
	}
	return key, nil
}

func colonHex(b []byte) string { return strings.ReplaceAll(fmt.Sprintf("% x", b), " ", ":") }

func badKey(reason string) *aws.Error {
	return aws.Errorf("InvalidKey.Format", "Key is not in valid OpenSSH public key format: %s.", reason)
}

// parseKey reads a public key in the formats that AWS accepts: OpenSSH, RFC 4716, and base64 DER with or without
// PEM armour.
func parseKey(material []byte) (key ec2api.KeyPair, err error) {
	material = bytes.TrimPrefix(material, []byte("\ufeff"))
	switch {
	case len(material) > maxKeyMaterial:
		return key, badKey(fmt.Sprintf("it is longer than %d bytes", maxKeyMaterial))
	case bytes.HasPrefix(material, []byte("\xff\xfe")), bytes.HasPrefix(material, []byte("\xfe\xff")):
		return key, badKey("the file is UTF-16; save it as UTF-8")
	case bytes.Contains(material, []byte("PRIVATE KEY-----")):
		return key, badKey("this is a private key; import the .pub file")
	}
	parsed, _, options, rest, err := ssh.ParseAuthorizedKey(material)
	if len(options) > 0 || len(bytes.TrimSpace(rest)) > 0 {
		return key, badKey("provide exactly one key, without options")
	}
	if err != nil {
		raw := decodeArmor(string(material))
		if public, err := x509.ParsePKIXPublicKey(raw); err == nil {
			return describeKey(public)
		}
		if parsed, err = ssh.ParsePublicKey(raw); err != nil {
			return key, badKey("expected a line that begins with ssh-rsa or ssh-ed25519")
		}
	}
	public, ok := parsed.(ssh.CryptoPublicKey)
	if !ok || parsed.Type() != ssh.KeyAlgoRSA && parsed.Type() != ssh.KeyAlgoED25519 {
		return key, badKey("only RSA and ED25519 keys are supported")
	}
	return describeKey(public.CryptoPublicKey())
}

// decodeArmor decodes the base64 body of a PEM or RFC 4716 file. It returns nil if the body is invalid.
func decodeArmor(text string) []byte {
	var body strings.Builder
	continued := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if !continued && !strings.ContainsAny(line, "-:") {
			body.WriteString(line)
		}
		continued = strings.HasSuffix(line, `\`)
	}
	raw, err := base64.StdEncoding.DecodeString(body.String())
	if err != nil {
		return nil
	}
	return raw
}
