package ecr

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

var tagPattern = regexp.MustCompile(`^\w[\w.-]{0,299}$`)

// imageID names an image by its digest, a tag, or both.
type imageID struct{ digest, tag string }

func parseImageID(reference string) imageID {
	if strings.Contains(reference, ":") {
		return imageID{digest: reference}
	}
	return imageID{tag: reference}
}

const imageNotFound = "ImageNotFoundException"

func (id imageID) missing(r *repository) *aws.Error {
	return aws.Errorf(imageNotFound, "The image with imageId {imageDigest:'%s', imageTag:'%s'} does not exist within %s",
		cmp.Or(resource.Clip(id.digest), "null"), cmp.Or(resource.Clip(id.tag), "null"), r)
}

// find returns nil if there is no such image.
func (id imageID) find(tx *btree.Tx, r *repository) *image {
	if id.digest == "" {
		id.digest, _ = tx.Get(r.row(tagRows, id.tag))
	}
	i := btree.Get[image](tx, r.row(imageRows, id.digest))
	if i == nil || id.tag != "" && !slices.Contains(i.Tags, id.tag) {
		return nil
	}
	return i
}

func (s store) image(ctx context.Context, r *repository, id imageID) (i *image, err error) {
	err = s.table.View(ctx, func(tx *btree.Tx) { i = id.find(tx, r) })
	if err == nil && i == nil {
		err = id.missing(r)
	}
	return i, err
}

func (s store) images(ctx context.Context, r *repository) ([]*image, error) {
	return btree.All[image](ctx, s.table, r.row(imageRows, ""))
}

// imagesFrom iterates over the images in the order of their digests, from a digest on.
func (s store) imagesFrom(ctx context.Context, r *repository, digest string) iter.Seq2[*image, error] {
	return func(yield func(*image, error) bool) {
		for row, err := range s.table.Rows(ctx, r.row(imageRows, digest), btree.End(r.row(imageRows, ""))) {
			i := new(image)
			if err == nil {
				err = json.Unmarshal([]byte(row.Value), i)
			}
			if !yield(i, err) || err != nil {
				return
			}
		}
	}
}

// imageSummaries returns the images without their Blobs and Children, which are most of their size, and counts the
// indexes that have each image. Do not store the images.
func (s store) imageSummaries(ctx context.Context, r *repository) ([]*image, map[string]int, error) {
	var images []*image
	parents := map[string]int{}
	for i, err := range s.imagesFrom(ctx, r, "") {
		if err != nil {
			return nil, nil, err
		}
		for _, child := range i.Children {
			parents[child]++
		}
		i.Blobs = nil
		i.Children = nil
		images = append(images, i)
	}
	return images, parents, nil
}

func (s store) manifest(ctx context.Context, r *repository, i *image) ([]byte, error) {
	l, err := s.link(ctx, r, i.Digest)
	if err != nil {
		return nil, err
	}
	blobs, err := s.blobsOf(ctx, r)
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	err = copyBlob(ctx, &content, blobs, l.blob)
	return content.Bytes(), err
}

// putImage stores a manifest and moves the tag, if id has one, to it. existed says that this changed nothing.
func (s store) putImage(ctx context.Context, r *repository, id imageID, content []byte,
	mediaType string) (i *image, existed bool, err error) {
	switch i, err = parseManifest(content, mediaType); {
	case err != nil:
		return nil, false, err
	case id.digest != "" && id.digest != i.Digest:
		return nil, false, aws.Errorf("ImageDigestDoesNotMatchException", "The manifest has the digest '%s', not '%s'.",
			i.Digest, resource.Clip(id.digest))
	case id.tag != "" && !tagPattern.MatchString(id.tag):
		return nil, false, invalid("Invalid parameter at 'imageTag' failed to satisfy constraint: 'must match %s'", tagPattern)
	}
	blobs, err := s.blobsOf(ctx, r)
	if err != nil {
		return nil, false, err
	}
	b := blob{Digest: i.Digest, Key: objectstore.NewKey(blobPrefix), Size: int64(len(content))}
	room, err := s.roomFor(ctx, r, b)
	if err != nil {
		return nil, false, err
	}
	defer room.End()
	if _, err := blobs.Put(ctx, b.Key, bytes.NewReader(content), b.Size); err != nil {
		return nil, false, err
	}
	var kept string
	var event outboxEntry
	err = s.untilSettled(ctx, r, func(seen *repository) (err error) {
		if i.Size, err = s.measure(ctx, r, i); err != nil {
			return err
		}
		return s.edit(ctx, r, func(tx *btree.Tx, r *repository) (err error) {
			if r.Removals != seen.Removals {
				return errRaced
			}
			kept = addLink(tx, r, b)
			existed, err = addImage(tx, r, *i, id.tag)
			if err == nil && !existed {
				event, err = s.emit(tx, r, actionPush, i, id.tag)
			}
			return err
		})
	})
	if err == nil && !existed {
		new(publisher).publish(ctx, s, event)
	}
	if err == nil && kept != b.Key || codeOf(err) != "" && s.isUnused(ctx, r, b) {
		s.discard(ctx, b)
	}
	return i, existed, err
}

// measure returns the size of an image, or which of its parts the repository lacks.
func (s store) measure(ctx context.Context, r *repository, i *image) (size int64, err error) {
	for _, digest := range i.Blobs {
		l, err := s.link(ctx, r, digest)
		if err != nil {
			return 0, err
		}
		size += l.Size
	}
	for _, digest := range i.Children {
		child, err := s.image(ctx, r, imageID{digest: digest})
		if codeOf(err) == imageNotFound {
			err = aws.Errorf("ReferencedImagesNotFoundException", "Images with digests '[%s]' do not exist in %s",
				resource.Clip(digest), r)
		}
		if err != nil {
			return 0, err
		}
		size = max(size, child.Size)
	}
	return size, nil
}

func addImage(tx *btree.Tx, r *repository, i image, tag string) (existed bool, err error) {
	if old := (imageID{digest: i.Digest}).find(tx, r); old == nil {
		r.Images++
		i.Pushed = time.Now().UTC()
	} else if i = *old; tag == "" || slices.Contains(i.Tags, tag) {
		return true, nil
	}
	if tag != "" {
		if holder := (imageID{tag: tag}).find(tx, r); holder != nil {
			if r.immutable(tag) {
				return false, aws.Errorf("ImageTagAlreadyExistsException", "The image tag '%s' already exists in the '%s' "+
					"repository and cannot be overwritten because the tag is immutable.", tag, r.Name)
			}
			holder.untag(tx, r, tag)
		}
		i.Tags = append(i.Tags, tag)
		tx.Put(r.row(tagRows, tag), i.Digest)
	}
	if r.Images > maxImages || len(i.Tags) > maxImageTags {
		return false,
			aws.Errorf("LimitExceededException", "The limit is %d images per repository and %d tags per image.",
				maxImages, maxImageTags)
	}
	r.Pushes++
	tx.Set(r.row(imageRows, i.Digest), i)
	return false, nil
}

func (i *image) untag(tx *btree.Tx, r *repository, tag string) {
	i.Tags = slices.DeleteFunc(i.Tags, func(t string) bool { return t == tag })
	tx.Delete(r.row(tagRows, tag))
	tx.Set(r.row(imageRows, i.Digest), i)
}

// remove leaves the rows of its tags, which may be too many for a transaction, to the next maintenance.
func (i *image) remove(tx *btree.Tx, r *repository) {
	tx.Delete(r.row(imageRows, i.Digest))
	r.Images--
	r.Removals++
}

// indexed counts the indexes that have an image, by its digest.
func indexed(images []*image) map[string]int {
	parents := map[string]int{}
	for _, i := range images {
		for _, child := range i.Children {
			parents[child]++
		}
	}
	return parents
}

const referencedByIndex = "ImageReferencedByManifestList"

// deletion deletes images of one repository. It lists them only once unless something is pushed meanwhile.
type deletion struct {
	store
	seen *repository
	// keepUntagged keeps an image that loses its last tag, as the distribution protocol does and ECR's API does not.
	keepUntagged bool
	parents      map[string]int
	publisher    publisher
}

// delete removes a tag, or an image that no index has. It returns the image with the tags that are gone.
func (d *deletion) delete(ctx context.Context, id imageID) (gone image, err error) {
	var event outboxEntry
	err = d.untilSettled(ctx, d.seen, func(seen *repository) error {
		if d.parents == nil || seen != d.seen {
			_, parents, err := d.imageSummaries(ctx, seen)
			if err != nil {
				return err
			}
			d.seen, d.parents = seen, parents
		}
		return d.edit(ctx, seen, func(tx *btree.Tx, r *repository) (err error) {
			i := id.find(tx, r)
			switch {
			case i == nil:
				return id.missing(r)
			case r.Pushes != seen.Pushes:
				return errRaced
			case id.tag != "" && (len(i.Tags) > 1 || d.keepUntagged || d.parents[i.Digest] > 0):
				i.untag(tx, r, id.tag)
				gone = image{Digest: i.Digest, Tags: []string{id.tag}}
			case d.parents[i.Digest] > 0:
				return aws.Errorf(referencedByIndex, "Requested image referenced by manifest list")
			default:
				i.remove(tx, r)
				gone = *i
			}
			event, err = d.emit(tx, r, actionDelete, i, gone.firstTag())
			return err
		})
	})
	if err == nil {
		d.publisher.publish(ctx, d.store, event)
	}
	for i := 0; err == nil && i < len(gone.Children); i++ {
		d.parents[gone.Children[i]]--
	}
	return gone, err
}

// allTags returns the tags of some images, sorted.
func allTags(images []*image) []string {
	tags := []string{}
	for _, i := range images {
		tags = append(tags, i.Tags...)
	}
	slices.Sort(tags)
	return slices.Compact(tags) // one may have moved during the listing
}
