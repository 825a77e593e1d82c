package awsingress

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// shareTags makes the decisions of repeated targets share their lookups of tags. Sharing a snapshot, for example, takes
// a decision for each of up to 2,000 accounts.
func shareTags(a *aws.Authorization, repeated []aws.Target) {
	if len(repeated) == 0 || a.Tags == nil {
		return
	}
	read := a.Tags
	var lastARNs []string
	var last map[string]map[string]string
	a.Tags = func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		if slices.Equal(arns, lastARNs) {
			return last, nil
		}
		tags, err := read(ctx, arns)
		if err == nil {
			lastARNs = arns
			last = tags
		}
		return tags, err
	}
}
