package s3

import (
	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const bucketsDimension = "s3.buckets"

// Service carries out the operations. It is safe for concurrent use.
type Service struct {
	host    domainapi.Host
	lease   *kvsync.Lease // set by Wire
	index   *index.Index
	buckets *kvstore.Store[bucket]
	entries *kvstore.Store[bucketEntry]
	pins    *kvstore.Store[pin]
	keys    kmsapi.Keys
	reads   openReads
	decoded bucketCache

	// overwrites, sizes and quota are set by Wire.
	overwrites overwrites
	sizes      *btree.Sums
	quota      *storageapi.Guard
	// hasRoom is set by RationDeliveries.
	hasRoom func(account string, size int64) bool

	accountBlocks *kvstore.Store[accountBlock]
	accessPoints  *kvstore.Store[accessPoint]
	aliases       *kvstore.Store[aliasEntry]
	retiredNames  *kvstore.Store[retiredNames]
	accessLogs    *logQueue

	outboxSignals outboxSignals
	work          sqsapi.WorkQueues // set by DeliverThrough
	failures      routeFailures
}

// New makes a Service. It does no I/O.
func New(host domainapi.Host, objects *index.Index) *Service {
	return &Service{
		host: host, index: objects,
		keys:    kmsapi.NewRemote(host.RPC, host.Sealer),
		buckets: kvstore.NewStore[bucket](host.Bucket(Bucket), recordVersion),
		entries: kvstore.NewStore[bucketEntry](host.Bucket(Bucket), recordVersion),
		pins:    kvstore.NewStore[pin](host.Bucket(Bucket), recordVersion),

		accountBlocks: kvstore.NewStore[accountBlock](host.Bucket(Bucket), recordVersion),
		accessPoints:  kvstore.NewStore[accessPoint](host.Bucket(Bucket), recordVersion),
		aliases:       kvstore.NewStore[aliasEntry](host.Bucket(Bucket), recordVersion),
		retiredNames:  kvstore.NewStore[retiredNames](host.Bucket(Bucket), recordVersion),
		accessLogs:    newLogQueue(),
		outboxSignals: outboxSignals{endpoint: host.RPC},
	}
}
