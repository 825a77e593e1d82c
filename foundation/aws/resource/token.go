package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// TokenID returns 17 hexadecimal digits that are the same for the same account, operation and client token, and for no
// others. A resource whose id has them cannot be made twice by one token.
func TokenID(call *aws.Call, operation, token string) string {
	sum := sha256.Sum256([]byte("name\x00" + call.Account + "\x00" + operation + "\x00" + token))
	return hex.EncodeToString(sum[:])[:17]
}

// Digest identifies the input of a call, for Head.Request: the same client token with another input is refused.
func Digest(in any) (string, error) {
	input, err := json.Marshal(in)
	if err != nil {
		return "", fmt.Errorf("hash the input: %w", err)
	}
	sum := sha256.Sum256(input)
	return hex.EncodeToString(sum[:8]), nil
}

// entity is a pointer to a record of type T that has a Head.
type entity[T any] interface {
	*T
	Record
}

// NewHead begins the record of a resource of the caller's account.
func NewHead(call *aws.Call, prefix string, tags []Tag) Head {
	return Head{Account: call.Account, ID: NewID(prefix), Created: time.Now().UTC().Truncate(time.Second), Tags: tags}
}

// Once gives a record that a call with a client token is about to make, and that NewHead has begun, the id that belongs
// to the token, and returns the record that an earlier call with it has made, nil for none. The same token with another
// input is refused. operation names the operation in the whole cloud, such as "ec2 CreateVpcEndpoint".
func Once[T any, P entity[T]](
	tx *records.Tx, call *aws.Call, operation string, token *string, in any, record P,
) (P, error) {
	if Value(token) == "" {
		return nil, nil
	}
	digest, err := Digest(in)
	if err != nil {
		return nil, err
	}
	h := record.Meta()
	h.ID, h.Request = h.ID[:strings.LastIndexByte(h.ID, '-')+1]+TokenID(call, operation, *token), digest
	made := records.Find[T, P](tx.Snapshot(call.Account), h.ID)
	if made != nil && made.Meta().Request != digest {
		return nil, aws.Errorf("IdempotentParameterMismatch",
			"The client token you have provided is associated with a "+
				"resource that is already deleted or was created with other parameters. Please use a different client "+
				"token.")
	}
	return made, nil
}
