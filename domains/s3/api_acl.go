package s3

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"

	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Every bucket and object has one ACL: full control for the bucket's owner. Requests that ask for just that succeed.
// A bucket may also have the grants of log-delivery-write. They give nobody access: the group that they name writes
// S3's own access logs, which this cloud does not produce.

const (
	logDeliveryACL   = "log-delivery-write"
	logDeliveryGroup = "http://acs.amazonaws.com/groups/s3/LogDelivery"
)

// ownerOf names an account by a canonical user ID.
func ownerOf(account string) *api.Owner {
	sum := sha256.Sum256([]byte("s3 canonical user " + account))
	return &api.Owner{ID: new(hex.EncodeToString(sum[:]))}
}

// grantsOf returns the owner's grant, and optionally those of log-delivery-write.
func grantsOf(b *bucket, logDelivery bool) []api.Grant {
	owner := &api.Grantee{Type: new(api.TypeCanonicalUser), ID: ownerOf(b.Account).ID}
	grants := []api.Grant{{Grantee: owner, Permission: new(api.PermissionFullControl)}}
	if !logDelivery {
		return grants
	}
	group := &api.Grantee{Type: new(api.TypeGroup), URI: new(logDeliveryGroup)}
	return append(grants,
		api.Grant{Grantee: group, Permission: new(api.PermissionWRITE)},
		api.Grant{Grantee: group, Permission: new(api.PermissionReadAcp)})
}

// sameGrants compares grantees and permissions, in any order.
func sameGrants(a, b []api.Grant) bool {
	describe := func(grants []api.Grant) (texts []string) {
		for _, g := range grants {
			who := resource.Value(g.Grantee)
			texts = append(texts, resource.Value(g.Permission)+" "+resource.Value(cmp.Or(who.ID, who.URI)))
		}
		slices.Sort(texts)
		return texts
	}
	return slices.Equal(describe(a), describe(b))
}

func aclsDisabled(b *bucket) bool { return b.Ownership == api.ObjectOwnershipBucketOwnerEnforced }

func aclConflictsWithOwnership() error {
	return fail(http.StatusBadRequest, "InvalidBucketAclWithObjectOwnership",
		"Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting")
}

func refuseACL(b *bucket) error {
	if !aclsDisabled(b) {
		return notImplemented("ACLs that grant access to others; use a bucket policy")
	}
	if b.ID == "" {
		return aclConflictsWithOwnership()
	}
	return fail(http.StatusBadRequest, "AccessControlListNotSupported", "The bucket does not allow ACLs")
}

func checkACLHeaders(p params, b *bucket) error {
	ownerOnly := slices.Contains([]string{"", "private", "bucket-owner-full-control", "bucket-owner-read"}, p["ACL"])
	accepted := ownerOnly || p["ACL"] == logDeliveryACL && !aclsDisabled(b)
	if !accepted || p.has("GrantFullControl", "GrantRead", "GrantReadACP", "GrantWrite", "GrantWriteACP") {
		return refuseACL(b)
	}
	return nil
}

// requestedGrants returns the grants of a request with either a canned ACL, which checkACLHeaders has accepted, or a
// body.
func (r *request) requestedGrants(body *api.AccessControlPolicy) ([]api.Grant, error) {
	switch canned := r.params.has("ACL"); {
	case canned && body != nil:
		return nil, fail(http.StatusBadRequest, "UnexpectedContent",
			"This request does not support content: send either a canned ACL or a body")
	case canned:
		return grantsOf(r.bucket, r.params["ACL"] == logDeliveryACL), nil
	case body == nil:
		e := fail(http.StatusBadRequest, "MissingSecurityHeader",
			"Your request was missing a required header: x-amz-acl")
		return nil, withElement(e, "MissingHeaderName", "x-amz-acl")
	}
	return body.Grants, nil
}

func (s *Service) getBucketACL(_ context.Context, r *request,
	_ *api.GetBucketAclRequest) (*api.GetBucketAclOutput, error) {
	b := r.bucket
	return &api.GetBucketAclOutput{Owner: ownerOf(b.Account), Grants: grantsOf(b, b.LogDeliveryACL)}, nil
}

func (s *Service) putBucketACL(ctx context.Context, r *request, in *api.PutBucketAclRequest) (*none, error) {
	grants, err := r.requestedGrants(in.AccessControlPolicy)
	if err != nil {
		return nil, err
	}
	return &none{}, s.update(ctx, r.bucket, func(b *bucket) error {
		b.LogDeliveryACL = !aclsDisabled(b) && sameGrants(grants, grantsOf(b, true))
		if !b.LogDeliveryACL && !sameGrants(grants, grantsOf(b, false)) {
			return refuseACL(b)
		}
		return nil
	})
}

func (s *Service) getObjectACL(_ context.Context, r *request,
	_ *api.GetObjectAclRequest) (*api.GetObjectAclOutput, error) {
	return &api.GetObjectAclOutput{Owner: ownerOf(r.bucket.Account), Grants: grantsOf(r.bucket, false)}, nil
}

func (s *Service) putObjectACL(_ context.Context, r *request,
	in *api.PutObjectAclRequest) (*api.PutObjectAclOutput, error) {
	grants, err := r.requestedGrants(in.AccessControlPolicy)
	if err == nil && !sameGrants(grants, grantsOf(r.bucket, false)) {
		err = refuseACL(r.bucket)
	}
	return &api.PutObjectAclOutput{}, err
}

func (s *Service) getOwnershipControls(_ context.Context, r *request,
	_ *api.GetBucketOwnershipControlsRequest) (*api.GetBucketOwnershipControlsOutput, error) {
	if r.bucket.Ownership == "" {
		return nil, notConfigured(r.bucket, "OwnershipControlsNotFoundError", "The bucket ownership controls were not found")
	}
	return &api.GetBucketOwnershipControlsOutput{OwnershipControls: &api.OwnershipControls{
		Rules: []api.OwnershipControlsRule{{ObjectOwnership: &r.bucket.Ownership}},
	}}, nil
}

func (s *Service) putOwnershipControls(ctx context.Context, r *request,
	in *api.PutBucketOwnershipControlsRequest) (*none, error) {
	rules := in.OwnershipControls.Rules
	if len(rules) != 1 {
		return nil, malformedXML("there must be one Rule.")
	}
	return &none{}, s.update(ctx, r.bucket, func(b *bucket) error {
		b.Ownership = *rules[0].ObjectOwnership
		if b.LogDeliveryACL && aclsDisabled(b) {
			return aclConflictsWithOwnership()
		}
		return nil
	})
}

func (s *Service) deleteOwnershipControls(ctx context.Context, r *request,
	_ *api.DeleteBucketOwnershipControlsRequest) (*none, error) {
	return s.configure(ctx, r, func(b *bucket) { b.Ownership = "" })
}
