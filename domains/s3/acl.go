package s3

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// The groups that an ACL can name.
const (
	allUsersGroup      = "http://acs.amazonaws.com/groups/global/AllUsers"
	authenticatedGroup = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
	logDeliveryGroup   = "http://acs.amazonaws.com/groups/s3/LogDelivery"
)

// grant gives a permission to a canonical user ID or to the URI of a group.
type grant struct{ permission, grantee string }

func (g grant) public() bool { return g.grantee == allUsersGroup || g.grantee == authenticatedGroup }

// acl is an access control list as it is stored: "PERMISSION=GRANTEE" for each grant, separated by spaces. The empty
// string is the default, full control for the owner.
type acl string

// emptyACL has no grants at all.
const emptyACL acl = "none"

func newACL(owner string, grants []grant) acl {
	if len(grants) == 0 {
		return emptyACL
	}
	if slices.Equal(grants, acl("").grants(owner)) {
		return ""
	}
	var fields []string
	for _, g := range grants {
		fields = append(fields, g.permission+"="+g.grantee)
	}
	return acl(strings.Join(fields, " "))
}

// grants decodes the ACL of a resource that an account owns.
func (a acl) grants(owner string) []grant {
	if a == "" {
		return []grant{{api.PermissionFullControl, canonicalID(owner)}}
	}
	var grants []grant
	for field := range strings.FieldsSeq(string(a)) {
		if permission, grantee, ok := strings.Cut(field, "="); ok {
			grants = append(grants, grant{permission, grantee})
		}
	}
	return grants
}

func (a acl) public() bool { return slices.ContainsFunc(a.grants(""), grant.public) }

// grantsBeyond reports whether an ACL that is not the default has a grantee other than an account.
func (a acl) grantsBeyond(account string) bool {
	id := canonicalID(account)
	return slices.ContainsFunc(a.grants(account), func(g grant) bool { return g.grantee != id })
}

func canonicalID(account string) string {
	sum := sha256.Sum256([]byte("s3 canonical user " + account))
	return hex.EncodeToString(sum[:])
}

// ownerOf names an account by its canonical user ID.
func ownerOf(account string) *api.Owner { return &api.Owner{ID: new(canonicalID(account))} }

func aclsDisabled(b *bucket) bool { return b.Ownership == api.ObjectOwnershipBucketOwnerEnforced }

// objectOwner returns the account that owns an object or upload now.
func (b *bucket) objectOwner(a index.Attributes) string {
	if a.Owner == "" || aclsDisabled(b) {
		return b.Account
	}
	return a.Owner
}

// effectiveGrants returns the grants of an ACL in the bucket that Object Ownership and Block Public Access leave in
// force.
func (b *bucket) effectiveGrants(a acl, owner string) []grant {
	if aclsDisabled(b) {
		a = ""
	}
	grants := a.grants(owner)
	if b.publicAccess().IgnorePublicACLs {
		grants = slices.DeleteFunc(grants, grant.public)
	}
	return grants
}

// bucketACLPermissions and objectACLPermissions have the permission that allows an action. FULL_CONTROL includes them
// all. No ACL allows any other action.
var (
	bucketACLPermissions = map[string]string{
		"ListBucket":                 api.PermissionREAD,
		"ListBucketVersions":         api.PermissionREAD,
		"ListBucketMultipartUploads": api.PermissionREAD,
		"PutObject":                  api.PermissionWRITE,
		"DeleteObject":               api.PermissionWRITE,
		"AbortMultipartUpload":       api.PermissionWRITE,
		"ListMultipartUploadParts":   api.PermissionWRITE,
		"GetBucketAcl":               api.PermissionReadAcp,
		"PutBucketAcl":               api.PermissionWriteAcp,
	}
	objectACLPermissions = map[string]string{
		"GetObject":                  api.PermissionREAD,
		"GetObjectVersion":           api.PermissionREAD,
		"GetObjectAttributes":        api.PermissionREAD,
		"GetObjectVersionAttributes": api.PermissionREAD,
		"GetObjectAcl":               api.PermissionReadAcp,
		"GetObjectVersionAcl":        api.PermissionReadAcp,
		"PutObjectAcl":               api.PermissionWriteAcp,
		"PutObjectVersionAcl":        api.PermissionWriteAcp,
	}
)

// grantsFor translates the grants of an ACL that give a caller a permission, for IAM to evaluate with the policies.
func (b *bucket) grantsFor(call *aws.Call, a acl, owner, permission string) []aws.Grant {
	if a == "" || permission == "" { // the owner's access follows from its IAM policies
		return nil
	}
	signed := call.Principal != aws.Anonymous
	caller := canonicalID(call.Account)
	var granted []aws.Grant
	for _, g := range b.effectiveGrants(a, owner) {
		if g.permission != permission && g.permission != api.PermissionFullControl {
			continue
		}
		switch {
		case g.grantee == allUsersGroup, signed && g.grantee == authenticatedGroup:
			granted = append(granted, aws.Grant{Grantee: policy.Everyone, Issuer: owner})
		case signed && g.grantee == caller:
			granted = append(granted, aws.Grant{Grantee: aws.IAMARN(call.Account, "root"), Issuer: owner})
		}
	}
	return granted
}

// acceptsLogs reports whether the bucket's ACL lets the log delivery group write.
func (b *bucket) acceptsLogs() bool {
	return slices.ContainsFunc(b.effectiveGrants(b.ACL, b.Account), func(g grant) bool {
		writes := g.permission == api.PermissionWRITE || g.permission == api.PermissionFullControl
		return writes && g.grantee == logDeliveryGroup
	})
}
