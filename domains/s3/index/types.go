package index

import (
	"errors"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// Bucket is the KV bucket that holds the pages of every S3 bucket's index. It must not be watched or mirrored: it
// grows with the number of objects.
const Bucket = "spinifex-s3-index"

// NullVersion is the version ID of an object that was written while versioning was off or suspended.
const NullVersion = "null"

// The errors that say that nothing was changed.
var (
	ErrNoBucket  = btree.ErrNoTree
	ErrNotEmpty  = errors.New("index: the bucket is not empty")
	ErrNoKey     = errors.New("index: no such key")
	ErrNoVersion = errors.New("index: no such version")
	// ErrBadVersion is a version ID that this package cannot have issued.
	ErrBadVersion = errors.New("index: malformed version ID")
	ErrNoUpload   = errors.New("index: no such upload")
	// ErrConflict refuses the conditional completion of an upload whose key was written or deleted since it started.
	ErrConflict = errors.New("index: the object has changed since the upload started")
)

// Versioning is a bucket's versioning state, spelled as in the S3 API.
type Versioning string

// The versioning states.
const (
	Unversioned Versioning = ""
	Enabled     Versioning = "Enabled"
	Suspended   Versioning = "Suspended"
)

// Object is one version of a key, or a delete marker.
type Object struct {
	Key string
	// VersionID, Latest and Modified are set by the index.
	VersionID    string
	Latest       bool
	Modified     time.Time
	DeleteMarker bool

	Size int64
	// ETag has no quotes.
	ETag     string
	Checksum Checksum
	// Parts hold the bytes, in order: one part numbered 0 for a plain put, the numbered parts of a multipart
	// upload, none for a delete marker. Listings leave them out.
	Parts []Part
	Attributes
}

// Attributes are what a client says about an object when it starts to write it. All strings must be valid UTF-8.
type Attributes struct {
	// Owner is an account ID.
	Owner string `json:"o,omitzero"`
	// Headers are returned with the object: Content-Type, Cache-Control and the like, by canonical name.
	Headers map[string]string `json:"h,omitempty"`
	// Metadata is the user's, without the x-amz-meta- prefix.
	Metadata map[string]string `json:"m,omitempty"`
	Tags     map[string]string `json:"t,omitempty"`
	// StorageClass is empty for STANDARD.
	StorageClass string     `json:"sc,omitzero"`
	Encryption   Encryption `json:"sse,omitzero"`
	Lock         Lock       `json:"lock,omitzero"`
}

// Checksum is an additional checksum, spelled as in the S3 API.
type Checksum struct {
	// Algorithm is CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.
	Algorithm string `json:"a,omitzero"`
	// Value is in base64; that of a composite checksum ends in "-" and the number of parts.
	Value string `json:"v,omitzero"`
	// Composite is a checksum of the parts' checksums, not of the whole object.
	Composite bool `json:"c,omitzero"`
}

// Part is one blob of an object or an upload. A blob belongs to exactly one part.
type Part struct {
	Number int `json:"n,omitzero"`
	// Blob is the key in the object store.
	Blob     string   `json:"b,omitzero"`
	Size     int64    `json:"s,omitzero"`
	ETag     string   `json:"e,omitzero"`
	Checksum Checksum `json:"c,omitzero"`
	// Modified is of use only while the part belongs to an upload.
	Modified time.Time `json:"t,omitzero"`
}

// Upload is a multipart upload in progress.
type Upload struct {
	Key string `json:"-"`
	// ID and Initiated are set by the index. The IDs of a key's uploads sort by their start.
	ID        string    `json:"-"`
	Initiated time.Time `json:"at"`
	// Initiator is the ARN of the caller who started it.
	Initiator string `json:"by,omitzero"`
	// ConditionKeys are those of the request that started it, for the decisions on its later requests.
	ConditionKeys map[string][]string `json:"keys,omitempty"`
	// Checksum is the kind of checksum that was asked for; it has no value.
	Checksum Checksum `json:"c,omitzero"`
	// DefaultChecksum is true if none was asked for, and the parts are stored with the default algorithm whatever they
	// were sent with. Uploads that an earlier release started keep the checksums that were sent.
	DefaultChecksum bool `json:"dc,omitzero"`
	Attributes
}

// Condition decides, atomically with a write, whether it happens. It is given the version that the write concerns,
// without its parts: nil if there is none, and possibly a delete marker. Its error is returned unchanged. It may be
// called several times, from any goroutine, and must have no side effects. A nil Condition allows every write.
type Condition func(current *Object) error

// Result is the outcome of a write.
type Result struct {
	// Object is the version or delete marker that was written, or else the one that was removed. It is zero when a
	// delete found nothing.
	Object Object
	// Freed are the blobs that the index no longer names.
	Freed []string
	// FreedImport is the ID of the version that held the freed blobs, if a restore imported it.
	FreedImport string

	// addedRow is the key of the new version's row, which differs in each run of a transaction.
	addedRow string
}

// Query selects a page of a listing.
type Query struct {
	Prefix, Delimiter string
	// After is the key or common prefix after which the page starts. With AfterID, a version or upload ID, the page
	// starts within that key.
	After, AfterID string
	// Limit bounds items and common prefixes together.
	Limit int
	// OpaqueNextID asks for a NextID that keeps its place when the null version that ends a page is deleted or replaced.
	OpaqueNextID bool
}

// Page is a page of a listing, in the byte order of the keys.
type Page[T any] struct {
	Items    []T
	Prefixes []string
	// Truncated says that there is more; Next and NextID are then the After and AfterID of the next page.
	Truncated    bool
	Next, NextID string
}
