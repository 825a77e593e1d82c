package ecr

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func (x *exchange) getManifest(ctx context.Context) error {
	i, err := x.service.image(ctx, x.repo, parseImageID(x.reference))
	if err != nil {
		return err
	}
	l, err := x.service.link(ctx, x.repo, i.Digest)
	if err != nil {
		return err
	}
	return x.sendBlob(ctx, l.blob, i.MediaType)
}

func (x *exchange) putManifest(ctx context.Context) error {
	release, err := x.reserveManifest(ctx)
	if err != nil {
		return err
	}
	defer release()
	content, err := io.ReadAll(io.LimitReader(x.r.Body, maxManifestBytes+1))
	if err != nil {
		return badManifest("Must be uploaded completely")
	}
	mediaType, _, _ := strings.Cut(x.r.Header.Get("Content-Type"), ";")
	i, _, err := x.service.putImage(ctx, x.repo, parseImageID(x.reference), content, mediaType)
	if err != nil {
		return err
	}
	if i.Subject != "" {
		x.w.Header().Set("Oci-Subject", i.Subject)
	}
	x.created("manifests", i.Digest)
	return nil
}

func (x *exchange) deleteManifest(ctx context.Context) error {
	d := deletion{store: x.service.store, seen: x.repo, keepUntagged: true}
	_, err := d.delete(ctx, parseImageID(x.reference))
	if err == nil {
		x.w.WriteHeader(http.StatusAccepted)
	}
	return err
}

// listReferrers lists the artifacts, such as signatures, whose subject is an image.
func (x *exchange) listReferrers(ctx context.Context) error {
	if !digestPattern.MatchString(x.reference) {
		return aws.Errorf("DIGEST_INVALID", "A digest must match %s", digestPattern)
	}
	query := x.r.URL.Query()
	wanted := query.Get("artifactType")
	if wanted != "" {
		x.w.Header().Set("Oci-Filters-Applied", "artifactType")
	}
	index, size := manifest{SchemaVersion: 2, MediaType: ociIndex, Manifests: []descriptor{}}, 0
	for i, err := range x.service.imagesFrom(ctx, x.repo, "") {
		if err != nil {
			return err
		}
		if i.Subject != x.reference || wanted != "" && i.ArtifactType != wanted || i.Digest <= query.Get("last") {
			continue
		}
		var m manifest
		content, err := x.service.manifest(ctx, x.repo, i)
		if err == nil {
			err = json.Unmarshal(content, &m)
		}
		if err != nil {
			return err
		}
		index.Manifests = append(index.Manifests, descriptor{MediaType: i.MediaType, Digest: i.Digest,
			Size: int64(len(content)), ArtifactType: i.ArtifactType, Annotations: m.Annotations})
		if size += len(content); size > maxManifestBytes {
			x.linkNext(query, i.Digest)
			break
		}
	}
	return x.sendJSON(http.StatusOK, ociIndex, index)
}

func (x *exchange) listTags(ctx context.Context) error {
	images, _, err := x.service.imageSummaries(ctx, x.repo)
	if err != nil {
		return err
	}
	return x.sendJSON(http.StatusOK, "application/json", map[string]any{"name": x.path, "tags": x.pageOf(allTags(images))})
}

func (x *exchange) listRepositories(ctx context.Context) error {
	all, err := x.service.openAll(ctx, x.caller, x.gate.Permit)
	if err != nil {
		return err
	}
	paths := make([]string, len(all))
	for i, r := range all {
		paths[i] = r.Account + "/" + r.Name
	}
	return x.sendJSON(http.StatusOK, "application/json", map[string]any{"repositories": x.pageOf(paths)})
}

// pageOf applies the parameters last and n to sorted names.
func (x *exchange) pageOf(names []string) []string {
	query := x.r.URL.Query()
	first, _ := slices.BinarySearch(names, query.Get("last")+"\x00")
	names = names[first:]
	if n, err := strconv.Atoi(query.Get("n")); err == nil && n >= 0 && n < len(names) {
		if names = names[:n]; n > 0 {
			x.linkNext(query, names[n-1])
		}
	}
	return names
}

func (x *exchange) linkNext(query url.Values, last string) {
	query.Set("last", last)
	x.w.Header().Set("Link", fmt.Sprintf(`<%s?%s>; rel="next"`, x.r.URL.EscapedPath(), query.Encode()))
}
