package ecr

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/ecr/lifecycle"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Bucket has all records of the domain.
const Bucket = "spinifex-ecr"

const (
	repositoryRows, imageRows, tagRows, linkRows = "r/", "i/", "t/", "l/"
	uploadRows, blobRows, countRows, deletedRows = "u/", "b/", "n/", "x/"

	blobPrefix = "ecr/"

	maxRepositories, maxImages, maxImageTags = 10_000, 20_000, 1000
)

// store is the records and the blobs that they name.
type store struct {
	table  *btree.Table
	blobs  objectstore.Store
	keys   kmsapi.Keys
	events *events.Bus
	quota  *storageapi.Guard
}

type repository struct {
	ID      string         `json:"id"`
	Account string         `json:"account"`
	Name    string         `json:"name"`
	Created time.Time      `json:"created"`
	Tags    []resource.Tag `json:"tags,omitzero"`
	// Host is the gateway as the repository's creator reached it. It is empty if another account created it.
	Host       string   `json:"host"`
	Mutability string   `json:"mutability"`
	Exclusions []string `json:"exclusions,omitzero"`
	// ScanOnPush is stored without effect.
	ScanOnPush bool `json:"scan_on_push,omitzero"`
	// Policy is as it was given; Effective also has the Resource that ECR's policies leave out.
	Policy    string `json:"policy,omitzero"`
	Effective string `json:"effective,omitzero"`
	// PrincipalIDs are the aws.ResourcePolicy.PrincipalIDs of the policy whose digest is BoundPolicy. An earlier
	// release keeps both when it replaces Policy, so read them with principalIDs.
	PrincipalIDs map[string]string `json:"principal_ids,omitempty"`
	BoundPolicy  string            `json:"bound_policy,omitzero"`
	// Lifecycle is the lifecycle policy, Preview that of the last preview.
	Lifecycle string    `json:"lifecycle,omitzero"`
	Preview   string    `json:"preview,omitzero"`
	Evaluated time.Time `json:"evaluated,omitzero"`
	Images    int       `json:"images,omitzero"`
	// Pushes and Removals only grow; see the package comment.
	Pushes   int64 `json:"pushes,omitzero"`
	Removals int64 `json:"removals,omitzero"`
	// KMS is nil for the encryption type AES256.
	KMS *repositoryKMS `json:"kms,omitzero"`
}

func repositoryKey(account, name string) string { return repositoryRows + account + "/" + name }

func (r *repository) key() string { return repositoryKey(r.Account, r.Name) }

// row returns the key of something in the repository.
func (r *repository) row(kind, name string) string { return kind + r.ID + "/" + name }

func (r *repository) missing() *aws.Error {
	return aws.Errorf("RepositoryNotFoundException",
		"The repository with name '%s' does not exist in the registry with id '%s'", resource.Clip(r.Name), r.Account)
}

// String is how AWS's messages name a repository.
func (r *repository) String() string {
	return "the repository with name '" + r.Name + "' in the registry with id '" + r.Account + "'"
}

func (r *repository) immutable(tag string) bool {
	excluded := slices.ContainsFunc(r.Exclusions, func(pattern string) bool { return lifecycle.Match(pattern, tag) })
	return strings.HasPrefix(r.Mutability, api.ImageTagMutabilityImmutable) != excluded
}

// image is a manifest: of an image, of an index of images, or of another artifact.
type image struct {
	Digest       string    `json:"digest"`
	MediaType    string    `json:"media_type"`
	ArtifactType string    `json:"artifact_type,omitzero"`
	Tags         []string  `json:"tags,omitempty"`
	Pushed       time.Time `json:"pushed"`
	// Size is that of its blobs, for an index that of its largest image.
	Size int64 `json:"size"`
	// Blobs are its configuration and layers, Children the images of an index, Subject what it refers to.
	Blobs    []string `json:"blobs,omitzero"`
	Children []string `json:"children,omitzero"`
	Subject  string   `json:"subject,omitzero"`
}

// blob is content in the object store.
type blob struct {
	Digest string `json:"digest,omitzero"`
	Key    string `json:"key"`
	Size   int64  `json:"size"`
}

type sharedBlob struct {
	blob
	Links int `json:"links"`
}

type link struct {
	blob
	// Unused is when it was found that no image has it, unless a client has asked for it since.
	Unused time.Time `json:"unused,omitzero"`
}

// errRaced says that the repository has changed since a decision was made on it.
var errRaced = errors.New("the repository has changed")

// edit runs a transaction on the current record of a repository.
func (s store) edit(ctx context.Context, r *repository, change func(tx *btree.Tx, current *repository) error) error {
	return s.table.Update(ctx, r.key(), func(tx *btree.Tx) error {
		current := btree.Get[repository](tx, r.key())
		if current == nil || current.ID != r.ID {
			return r.missing()
		}
		err := change(tx, current)
		if _, exists := tx.Get(r.key()); exists {
			tx.Set(r.key(), current)
		}
		return err
	})
}

// untilSettled calls try with ever newer records of a repository while it returns errRaced.
func (s store) untilSettled(ctx context.Context, r *repository, try func(*repository) error) error {
	for {
		if err := try(r); !errors.Is(err, errRaced) {
			return err
		}
		current, err := btree.Load[repository](ctx, s.table, r.key())
		if err != nil {
			return err
		}
		if current == nil || current.ID != r.ID {
			return r.missing()
		}
		r = current
	}
}

// set changes settings of a repository.
func (s store) set(ctx context.Context, r *repository, change func(current *repository)) error {
	return s.edit(ctx, r, func(_ *btree.Tx, current *repository) error {
		change(current)
		return nil
	})
}

// repository returns one without an ID if there is none.
func (s store) repository(ctx context.Context, account, name string) (*repository, error) {
	r, err := btree.Load[repository](ctx, s.table, repositoryKey(account, name))
	return cmp.Or(r, &repository{Account: account, Name: name}), err
}

func (s store) repositories(ctx context.Context, account string) ([]*repository, error) {
	return btree.All[repository](ctx, s.table, repositoryKey(account, ""))
}

// repositorySummaries returns the repositories without their policies and tags, which are most of their size. Do not
// store them, or authorize with them.
func (s store) repositorySummaries(ctx context.Context, account string) ([]*repository, error) {
	var all []*repository
	for r, err := range btree.Each[repository](ctx, s.table, repositoryKey(account, "")) {
		if err != nil {
			return nil, err
		}
		r.Policy, r.Effective, r.Lifecycle, r.Preview = "", "", "", ""
		r.Tags, r.PrincipalIDs = nil, nil
		all = append(all, r)
	}
	return all, nil
}
