package core

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/seal"
)

func TestPager_MatchesList(t *testing.T) {
	type item struct{ ID, Text string }
	sealer, err := seal.LoadOrCreate(t.TempDir() + "/key")
	require.NoError(t, err)
	call := &aws.Call{Account: "000000000001"}
	l := resource.Listing[item]{ID: func(i *item) string { return i.ID }, Members: "id=ID"}
	var all []item
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(6000) {
		next := item{ID: strconv.Itoa(n)}
		if n >= 5000 && n%200 == 0 { // these end a page early
			next.Text = strings.Repeat("x", 400<<10)
		}
		all = append(all, next)
	}
	for _, q := range []Query{
		{},
		{IDs: []string{"7", "5999"}},
		{Filters: []api.Filter{{Name: new("id"), Values: []string{"*77"}}}, MaxResults: new(int32(5))},
		{Filters: []api.Filter{OneOf("id", "none")}},
		{Filters: []api.Filter{OneOf("unknown", "7")}},
		{NextToken: new("invalid")},
	} {
		for more := true; more; more = q.NextToken != nil {
			pager := NewPager(sealer, call, l, q)
			held := 0
			for _, next := range all {
				pager.Add(next)
				held = max(held, len(pager.pending)+len(pager.kept))
			}
			require.Less(t, held, len(all)/2)
			want, wantNext, wantErr := List(sealer, call, l, q, all)
			page, next, err := pager.Page()
			require.Equal(t, wantErr, err)
			require.Equal(t, want, page)
			require.Equal(t, wantNext == nil, next == nil)
			q.NextToken = next
		}
	}
}
