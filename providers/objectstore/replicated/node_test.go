package replicated

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// A release without framing rejects the name of a framed blob as an invalid key.
func TestNode_OldReleaseHasNoFramedBlobs(t *testing.T) {
	ca, err := pki.DeriveCA("test", make([]byte, 32))
	require.NoError(t, err)
	id := NewIdentity(ca, "old")
	certificate, err := id.certificate()
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(handler(func(_ http.ResponseWriter, r *http.Request) error {
		return objectstore.CheckKey(keyOf(r))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*certificate}}
	server.StartTLS()
	defer server.Close()
	node := NewNode(id, "old", server.Listener.Addr().String(), nil)
	defer node.Close()

	name := "test/blob" + objectstore.FramedSuffix
	_, err = Store{node}.Locate(t.Context(), name, nil)
	assert.ErrorIs(t, err, objectstore.ErrNotFound)
	assert.NoError(t, Store{node}.Delete(t.Context(), name))
	assert.ErrorIs(t, Store{node}.Delete(t.Context(), "../x"), objectstore.ErrKey)
}
