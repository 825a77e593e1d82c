package awsingress

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestShareTags_RepeatsOnlyFailedLookups(t *testing.T) {
	var asked []string
	a := &aws.Authorization{Tags: func(_ context.Context, arns []string) (map[string]map[string]string, error) {
		asked = append(asked, arns...)
		if len(asked) == 1 {
			return nil, errors.New("unavailable")
		}
		return map[string]map[string]string{arns[0]: {"name": arns[0]}}, nil
	}}
	shareTags(a, []aws.Target{{ARN: "one"}})

	_, err := a.Tags(t.Context(), []string{"one"})
	require.Error(t, err)
	for _, arn := range []string{"one", "one", "one", "two"} {
		tags, err := a.Tags(t.Context(), []string{arn})
		require.NoError(t, err)
		require.Equal(t, arn, tags[arn]["name"])
	}
	require.Equal(t, []string{"one", "one", "two"}, asked)
}
