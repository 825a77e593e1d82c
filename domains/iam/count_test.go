package iam

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestWithinLimit_BoundsCachedCounts(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := newService(t, js)
	s.groups.counts.last = map[string]recordCount{}
	for i := range maxRecordCounts {
		s.groups.counts.last["deleted"+strconv.Itoa(i)] = recordCount{}
	}

	_, err := s.CreateGroup(t.Context(), admin(), &api.CreateGroupRequest{GroupName: new("staff")})
	require.NoError(t, err)
	assert.Len(t, s.groups.counts.last, 1)
	assert.Equal(t, 1, s.groups.counts.last[admin().Account].records)
}
