package sns

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// dataKeyReuse is how long a data key is used without asking KMS again, and so how long a disabled key keeps working.
const dataKeyReuse = time.Minute

// publisher identifies who was authorized to use a data key, and for what.
type publisher struct {
	topicID, keyID                string
	account, principal, sourceARN string
	// accessKey tells sessions of one role apart, whose session policies may differ.
	accessKey string
}

func encryptionContext(t *topic) kmsapi.Context { return kmsapi.Context{"aws:sns:topicArn": t.ARN} }

// qualifiedKey returns the ARN of the topic's key or alias, so that a publisher from another account uses the same key.
func (s *Service) qualifiedKey(t *topic) string {
	name := t.Attributes[attrKMSKey]
	switch {
	case strings.HasPrefix(name, "arn:"):
		return name
	case !strings.HasPrefix(name, "alias/"):
		name = "key/" + name
	}
	return aws.ARN{Service: "kms", Region: s.host.Region, Account: t.Account, Resource: name}.String()
}

// dataKeyFor returns a data key that the caller has generated. As in AWS, the caller needs kms:Decrypt too.
func (s *Service) dataKeyFor(ctx context.Context, call *aws.Call, t *topic) (kmsapi.DataKey, error) {
	who := publisher{
		topicID:   t.ID,
		keyID:     s.qualifiedKey(t),
		account:   call.Account,
		principal: call.Principal,
		sourceARN: call.SourceARN,
	}
	if call.Key != nil {
		who.accessKey = call.Key.ID
	}
	if key, ok := s.publisherKeys.Get(who, time.Now()); ok {
		return key, nil
	}
	as := aws.Identity{Service: servicePrincipal, Caller: call}
	key, err := s.keys.GenerateDataKey(ctx, as, who.keyID, encryptionContext(t))
	if err == nil {
		_, err = s.keys.Decrypt(ctx, as, key.Ciphertext, encryptionContext(t))
	}
	if err != nil {
		return kmsapi.DataKey{}, keyFailure(err)
	}
	s.publisherKeys.Put(who, key, time.Now().Add(dataKeyReuse))
	s.decryptionKeys.Put(string(key.Ciphertext), key.Plaintext, time.Now().Add(dataKeyReuse))
	return key, nil
}

// keyFailure converts a refusal by KMS into SNS's error for it.
func keyFailure(err error) error {
	refused, ok := kmsapi.AsError(err)
	if !ok {
		return err
	}
	code := "KMSInvalidState"
	switch {
	case errors.Is(err, kmsapi.ErrDenied):
		code = "KMSAccessDenied"
	case errors.Is(err, kmsapi.ErrDisabled):
		code = "KMSDisabled"
	case errors.Is(err, kmsapi.ErrNotFound):
		code = "KMSNotFound"
	}
	return clientError(code, "The topic's KMS key cannot be used. %s: %s", refused.Code, refused.Message)
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// encrypt replaces a job's content with its ciphertext, if the topic has a KMS key.
func (s *Service) encrypt(ctx context.Context, call *aws.Call, t *topic, j *job) error {
	if t.Attributes[attrKMSKey] == "" {
		return nil
	}
	key, err := s.dataKeyFor(ctx, call, t)
	if err != nil {
		return err
	}
	aead, err := newAEAD(key.Plaintext)
	if err != nil {
		return err
	}
	plain, err := rpc.Gob[content]{}.Encode(*j.Content)
	if err != nil {
		return err
	}
	j.Content = nil
	j.EncryptedKey = key.Ciphertext
	j.Ciphertext = aead.Seal(nil, nil, plain, []byte(j.MessageID))
	return nil
}

// contentOf returns a notification's content. It leaves the job encrypted, so that it can be enqueued again.
func (s *Service) contentOf(ctx context.Context, t *topic, j job) (*content, error) {
	if j.Ciphertext == nil {
		return j.Content, nil
	}
	key, cached := s.decryptionKeys.Get(string(j.EncryptedKey), time.Now())
	if !cached {
		as := aws.Identity{Service: servicePrincipal, Account: t.Account, SourceARN: t.ARN}
		var err error
		if key, err = s.keys.Decrypt(ctx, as, j.EncryptedKey, encryptionContext(t)); err != nil {
			return nil, fmt.Errorf("decrypt the data key: %w", err)
		}
		s.decryptionKeys.Put(string(j.EncryptedKey), key, time.Now().Add(dataKeyReuse))
	}
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(nil, nil, j.Ciphertext, []byte(j.MessageID))
	if err != nil {
		return nil, fmt.Errorf("decrypt the message: %w", err)
	}
	c, err := rpc.Gob[content]{}.Decode(plain)
	return &c, err
}
