package apigateway

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAPIOf_BoundsCachedOwners(t *testing.T) {
	r := newRig(t)
	id := r.do(`POST /apis {"name":"a","protocolType":"HTTP","target":%q}`, function).text("apiId")
	r.owners.Store("deleted", owner)
	r.ownersAdded.Store(maxOwners - 1)

	assert.NotNil(t, r.served(id, "/any"))
	assert.Equal(t, map[any]any{id: owner}, maps.Collect(r.owners.Range))
}
