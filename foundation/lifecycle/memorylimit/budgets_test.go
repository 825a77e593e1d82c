package memorylimit

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDivide_SumLeavesAQuarter(t *testing.T) {
	for _, limit := range []int64{2 << 30, 2500 << 20, 8 << 30, 1 << 40} {
		var sum int64
		for field, budget := range reflect.ValueOf(Divide(limit, true)).Fields() {
			assert.Positive(t, budget.Int(), field.Name)
			sum += budget.Int()
		}
		assert.LessOrEqual(t, sum, limit/4*3)
	}
}

func TestDivide_SameForTheCollectorsLimit(t *testing.T) {
	assert.Equal(t, Divide(2<<30, true), Divide((1638<<20)/heapPercent*100, true))
}

func TestDivide_SharesHoldTheLargestRequests(t *testing.T) {
	small := Divide(256<<20, true)
	assert.Greater(t, AccountShare(int(small.OpenAIBodies)), 25_000_000)
	assert.Greater(t, AccountShare(int(small.HTTPAPIResponses)), 10<<20)
	assert.Equal(t, 128<<20, AccountShare(int(Divide(256<<20, false).HTTPAPIResponses)))
}
