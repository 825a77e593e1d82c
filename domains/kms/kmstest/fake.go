// Package kmstest has an in-memory KMS for the unit tests of services that use keys.
package kmstest

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

// Fake implements kmsapi.Keys. Users and roles may use every key unless Deny names them. A service principal needs a
// grant or AllowService, except for AWS managed keys. It is safe for concurrent use.
type Fake struct {
	mu          sync.Mutex
	keys        map[string]*key   // by ARN
	aliases     map[string]string // key ARNs, by account and alias name
	ciphertexts map[string]encrypted
	grants      map[kmsapi.Grant]grant
	denied      map[string]bool
	allowed     map[string]bool
	calls       map[string]int
}

type key struct {
	kmsapi.Key
	refusal *kmsapi.Error
}

type encrypted struct {
	keyARN    string
	plaintext []byte
	context   kmsapi.Context
}

type grant struct {
	service, account string
	context          kmsapi.Context
}

// New returns a Fake without keys.
func New() *Fake {
	return &Fake{
		keys:        map[string]*key{},
		aliases:     map[string]string{},
		ciphertexts: map[string]encrypted{},
		grants:      map[kmsapi.Grant]grant{},
		denied:      map[string]bool{},
		allowed:     map[string]bool{},
		calls:       map[string]int{},
	}
}

// lock locks f and returns the function that unlocks it.
func (f *Fake) lock() func() {
	f.mu.Lock()
	return f.mu.Unlock
}

// CreateKey creates an enabled key in us-east-1 and returns its ARN.
func (f *Fake) CreateKey(account string) string {
	defer f.lock()()
	return f.create(account, false)
}

func (f *Fake) create(account string, managed bool) string {
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", len(f.keys)+1)
	arn := keyARN(account, id)
	f.keys[arn] = &key{Key: kmsapi.Key{ARN: arn, ID: id, AWSManaged: managed}}
	return arn
}

func keyARN(account, id string) string {
	return aws.ARN{Service: types.Service, Region: "us-east-1", Account: account, Resource: "key/" + id}.String()
}

// SetAlias points an alias of an account, such as "alias/app", to a key.
func (f *Fake) SetAlias(account, alias, keyARN string) {
	defer f.lock()()
	f.aliases[account+alias] = keyARN
}

// Disable disables a key.
func (f *Fake) Disable(keyARN string) {
	defer f.lock()()
	f.keys[keyARN].refusal = refuse(kmsapi.ErrDisabled, types.CodeDisabledException, keyARN+" is disabled.")
}

// ScheduleDeletion puts a key into the state PendingDeletion.
func (f *Fake) ScheduleDeletion(keyARN string) {
	defer f.lock()()
	message := keyARN + kmsapi.PendingDeletionSuffix
	f.keys[keyARN].refusal = refuse(kmsapi.ErrPendingDeletion, types.CodeKMSInvalidStateException, message)
}

// Enable undoes Disable and ScheduleDeletion.
func (f *Fake) Enable(keyARN string) {
	defer f.lock()()
	f.keys[keyARN].refusal = nil
}

// Deny denies every call of a principal: a caller's or a role's ARN, or a service principal.
func (f *Fake) Deny(principal string) {
	defer f.lock()()
	f.denied[principal] = true
}

// AllowService lets a service principal use every key without a grant, as a statement in a key policy would.
func (f *Fake) AllowService(principal string) {
	defer f.lock()()
	f.allowed[principal] = true
}

// Grants returns the grants that have not been retired, in no particular order.
func (f *Fake) Grants() []kmsapi.Grant {
	defer f.lock()()
	return slices.Collect(maps.Keys(f.grants))
}

// Calls returns how often an operation, such as "Decrypt", was called.
func (f *Fake) Calls(operation string) int {
	defer f.lock()()
	return f.calls[operation]
}

func refuse(reason error, code, message string) *kmsapi.Error {
	return &kmsapi.Error{Reason: reason, Code: code, Message: message}
}

func principalOf(as aws.Identity) (principal, account string) {
	switch {
	case as.Caller != nil:
		return as.Caller.Principal, as.Caller.Account
	case as.Role != "":
		role, _ := aws.ParseARN(as.Role) // a malformed role has no account, and finds no key by ID
		return as.Role, role.Account
	}
	return as.Service, as.Account
}

func (f *Fake) find(account, keyID string) *key {
	if arn, err := aws.ParseARN(keyID); err == nil {
		account = arn.Account
		keyID = strings.TrimPrefix(arn.Resource, "key/")
	}
	if !strings.HasPrefix(keyID, "alias/") {
		return f.keys[keyARN(account, keyID)]
	}
	if strings.HasPrefix(keyID, "alias/aws/") && f.aliases[account+keyID] == "" {
		f.aliases[account+keyID] = f.create(account, true)
	}
	return f.keys[f.aliases[account+keyID]]
}

// use counts a call, and returns its key if the identity may use it.
func (f *Fake) use(as aws.Identity, operation, keyID string, context kmsapi.Context) (*key, error) {
	f.calls[operation]++
	principal, account := principalOf(as)
	k := f.find(account, keyID)
	if k == nil {
		return nil, refuse(kmsapi.ErrNotFound, types.CodeNotFoundException, "Key '"+keyID+"' does not exist")
	}
	allowed := !strings.HasSuffix(principal, ".amazonaws.com") || k.AWSManaged || f.allowed[principal]
	for id, g := range f.grants {
		if id.KeyARN == k.ARN && g.service == principal && g.account == account {
			allowed = allowed || operation == types.OpDescribeKey || contains(context, g.context)
		}
	}
	if !allowed || f.denied[principal] || principal == aws.Anonymous {
		message := principal + " is not authorized to perform: kms:" + operation
		return nil, refuse(kmsapi.ErrDenied, kmsapi.CodeAccessDenied, message)
	}
	if k.refusal != nil {
		return nil, k.refusal
	}
	return k, nil
}

func contains(context, subset kmsapi.Context) bool {
	for name, value := range subset {
		if got, ok := context[name]; !ok || got != value {
			return false
		}
	}
	return true
}

// Resolve implements kmsapi.Keys.
func (f *Fake) Resolve(_ context.Context, as aws.Identity, keyID string) (kmsapi.Key, error) {
	defer f.lock()()
	k, err := f.use(as, types.OpDescribeKey, keyID, nil)
	if err != nil {
		return kmsapi.Key{}, err
	}
	return k.Key, nil
}

// GenerateDataKey implements kmsapi.Keys.
func (f *Fake) GenerateDataKey(
	_ context.Context, as aws.Identity, keyID string, context kmsapi.Context,
) (kmsapi.DataKey, error) {
	plaintext := make([]byte, kmsapi.DataKeySize)
	rand.Read(plaintext)
	ciphertext, arn, err := f.encrypt(as, types.OpGenerateDataKey, keyID, plaintext, context)
	if err != nil {
		return kmsapi.DataKey{}, err
	}
	return kmsapi.DataKey{KeyARN: arn, Plaintext: plaintext, Ciphertext: ciphertext}, nil
}

// Encrypt implements kmsapi.Keys.
func (f *Fake) Encrypt(
	_ context.Context, as aws.Identity, keyID string, plaintext []byte, context kmsapi.Context,
) ([]byte, string, error) {
	return f.encrypt(as, types.OpEncrypt, keyID, plaintext, context)
}

func (f *Fake) encrypt(
	as aws.Identity, operation, keyID string, plaintext []byte, context kmsapi.Context,
) ([]byte, string, error) {
	defer f.lock()()
	k, err := f.use(as, operation, keyID, context)
	if err != nil {
		return nil, "", err
	}
	handle := rand.Text()
	f.ciphertexts[handle] = encrypted{keyARN: k.ARN, plaintext: bytes.Clone(plaintext), context: maps.Clone(context)}
	return []byte(handle), k.ARN, nil
}

// Decrypt implements kmsapi.Keys.
func (f *Fake) Decrypt(_ context.Context, as aws.Identity, ciphertext []byte, context kmsapi.Context) ([]byte, error) {
	defer f.lock()()
	stored, ok := f.ciphertexts[string(ciphertext)]
	if !ok || !maps.Equal(stored.context, context) {
		return nil, refuse(kmsapi.ErrInvalidCiphertext, types.CodeInvalidCiphertextException, "Invalid ciphertext.")
	}
	if _, err := f.use(as, types.OpDecrypt, stored.keyARN, context); err != nil {
		return nil, err
	}
	return bytes.Clone(stored.plaintext), nil
}

// CreateGrant implements kmsapi.Keys.
func (f *Fake) CreateGrant(_ context.Context, as aws.Identity, request kmsapi.GrantRequest) (kmsapi.Grant, error) {
	defer f.lock()()
	k, err := f.use(as, types.OpCreateGrant, request.KeyARN, request.Context)
	if err != nil {
		return kmsapi.Grant{}, err
	}
	_, account := principalOf(as)
	id := kmsapi.Grant{KeyARN: k.ARN, ID: fmt.Sprint(as.Service, "/", request.Name, "/", request.Context)}
	f.grants[id] = grant{service: as.Service, account: account, context: maps.Clone(request.Context)}
	return id, nil
}

// RetireGrant implements kmsapi.Keys.
func (f *Fake) RetireGrant(_ context.Context, _ aws.Identity, id kmsapi.Grant) error {
	defer f.lock()()
	f.calls[types.OpRetireGrant]++
	delete(f.grants, id)
	return nil
}

// Authorize serves kmsapi.Authorize.
func (f *Fake) Authorize(_ context.Context, as aws.Identity, use kmsapi.Use) error {
	defer f.lock()()
	_, err := f.use(as, use.Action, use.KeyARN, use.Context)
	return err
}
