package objects

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/seaweed"
)

const (
	probePrefix = "probes/"
	// probeSize is one that few other blobs have.
	probeSize      = 271_829
	seaweedTimeout = 2 * time.Minute
)

func (m *move) specOf(kind string) (engineSpec, error) {
	switch {
	case kind == Files, kind == SeaweedFS:
		return engineSpec{Kind: kind}, nil
	case kind != S3:
		return engineSpec{}, fmt.Errorf("unknown engine %q: expected %s, %s or %s", kind, Files, SeaweedFS, S3)
	case m.cfg.Objects.URL == "":
		return engineSpec{}, errors.New("set objects.url, objects.access_key_id and objects.secret_access_key first")
	}
	opts, err := configuredS3(&m.cfg.Objects)
	if err != nil {
		return engineSpec{}, err
	}
	return sealS3(m.keys.Load().sealer, opts)
}

// startSeaweedFS adds SeaweedFS to the end of the layout, which makes the nodes run it, and waits for it.
func (m *move) startSeaweedFS(ctx context.Context, before *view) (*view, error) {
	if len(before.holders) < seaweed.Masters {
		return nil, fmt.Errorf("SeaweedFS needs %d nodes, this cloud has %d", seaweed.Masters, len(before.holders))
	}
	m.step("starting SeaweedFS on the nodes")
	engines := before.layout.Engines
	if !before.layout.has(SeaweedFS) {
		engines = append(slices.Clone(engines), m.target)
	}
	v, err := m.setLayout(ctx, before, engines)
	if err != nil {
		return nil, err
	}
	if err := m.waitSeaweedFS(ctx); err != nil {
		_, undo := m.setLayout(context.WithoutCancel(ctx), v, before.layout.Engines)
		return nil, errors.Join(err, undo)
	}
	return v, nil
}

func (m *move) waitSeaweedFS(ctx context.Context) error {
	if err := retry.Sleep(ctx, 2*viewTTL); err != nil { // the nodes look for weed again
		return err
	}
	v, err := m.view(ctx, 0)
	if err != nil {
		return err
	}
	for i, h := range v.holders {
		if _, err := v.nodes[i].Space(ctx); err != nil {
			return err
		}
		if h.NoWeed != "" {
			return fmt.Errorf("node %s cannot run SeaweedFS: install weed there, or set objects.weed: %s", h.Node,
				h.NoWeed)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, seaweedTimeout)
	defer cancel()
	if err := v.seaweed.WaitReady(ctx); err != nil {
		return fmt.Errorf("SeaweedFS has not started, see the logs of the nodes and objects.seaweedfs_port: %w", err)
	}
	return nil
}

// checkTarget writes a probe to the target and returns the engines to move from. Where the probe turns up shows two
// mistakes that would lose every blob: a source that is the target under another URL, and a target that is this
// cloud's own S3.
func (m *move) checkTarget(ctx context.Context, v *view, target engine) (sources []engineSpec, err error) {
	key, probe := objectstore.NewKey(probePrefix), make([]byte, probeSize)
	_, _ = rand.Read(probe) // never fails
	// Not framed: a source must show the probe's own bytes as the content of a blob.
	if _, err := target.raw.Put(ctx, key, bytes.NewReader(probe), probeSize); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, target.raw.Delete(ctx, key)) }()
	if found, err := findContent(ctx, target.raw, key, probe); err != nil || found != key {
		return nil, errors.Join(fmt.Errorf("%s did not return the data written to it", target.spec.name()), err)
	}
	for _, e := range v.engines {
		if e.spec.same(target.spec) {
			continue
		}
		found, err := findContent(ctx, e, "", probe)
		if err == nil {
			err = m.claimBucket(ctx, e.spec)
		}
		switch {
		case err != nil:
			return nil, err
		case found == "":
			sources = append(sources, e.spec)
		case found != key:
			return nil, fmt.Errorf("%s is itself stored in %s: a cloud cannot store its blobs in its own S3",
				target.spec.name(), e.spec.name())
		}
	}
	return sources, m.claimBucket(ctx, target.spec)
}

// findContent returns the key of a blob with these bytes, "" if there is none.
func findContent(ctx context.Context, store objectstore.Store, prefix string, content []byte) (key string, err error) {
	err = store.List(ctx, prefix, func(info objectstore.Info) error {
		if info.Size != int64(len(content)) {
			return nil
		}
		body, err := store.Get(ctx, info.Key, 0, info.Size)
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		defer body.Close()
		stored, err := io.ReadAll(body)
		if bytes.Equal(stored, content) {
			key = info.Key
		}
		return err
	})
	return key, err
}
