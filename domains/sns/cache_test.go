package sns

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestCache_LimitAndLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache[int, bool](2, time.Minute)
		has := func(key int) bool {
			_, ok := c.get(key)
			return ok
		}
		c.put(1, true)
		c.put(2, true)
		<-time.After(time.Second)
		c.put(3, true)
		assert.Equal(t, []bool{false, true, true}, []bool{has(1), has(2), has(3)})
		<-time.After(time.Minute - time.Second)
		assert.Equal(t, []bool{false, true}, []bool{has(2), has(3)})
	})
}
