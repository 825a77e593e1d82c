package index

import (
	"context"
	"maps"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// aclHeader is the entry of Attributes.Headers that holds an ACL. It is not a valid header name, and no response has
// it.
const aclHeader = ":acl"

// ACL returns the encoded ACL, or "" for the default one.
func (a Attributes) ACL() string { return a.Headers[aclHeader] }

// SetACL stores an encoded ACL; "" is the default one.
func (a *Attributes) SetACL(encoded string) {
	if encoded == a.ACL() {
		return
	}
	headers := maps.Collect(maps.All(a.Headers))
	headers[aclHeader] = encoded
	if encoded == "" {
		delete(headers, aclHeader)
	}
	a.Headers = headers
}

// SetACL replaces the ACL of a version, if the condition holds for it.
func (x *Index) SetACL(ctx context.Context, bucket, key, versionID, encoded string, cond Condition) error {
	_, err := x.write(ctx, bucket, rowsOf(versionRows, key), func(tx *btree.Tx) (Result, error) {
		v, err := existingVersion(tx, key, versionID)
		if err != nil {
			return Result{}, err
		}
		if err := cond.check(v); err != nil {
			return Result{}, err
		}
		v.SetACL(encoded)
		tx.Put(v.rowKey(), v.encode())
		return Result{Object: *v.summary()}, nil
	})
	return err
}
