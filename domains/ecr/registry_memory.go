package ecr

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	// A decoded manifest is at most decodedRatio times as large as its text. maxValues keeps it within maxDecodedBytes.
	decodedRatio    = 100
	maxDecodedBytes = 24 << 20
	maxManifestWait = 15 * time.Second
)

// reserveManifest waits for the memory to read and decode the request's manifest.
func (x *exchange) reserveManifest(ctx context.Context) (release func(), err error) {
	size := x.r.ContentLength
	if size < 0 || size > maxManifestBytes {
		size = maxManifestBytes
	}
	ctx, cancel := context.WithTimeout(ctx, maxManifestWait)
	defer cancel()
	release, err = x.service.manifestMemory.Reserve(ctx, x.repo.Account, min(size*decodedRatio, maxDecodedBytes))
	if err != nil {
		return nil, aws.Unavailable("Too many large manifests are being pushed; try again.")
	}
	return release, nil
}
