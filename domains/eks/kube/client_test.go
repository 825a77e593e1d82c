package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func clientOf(t *testing.T, serve http.HandlerFunc) *Client {
	server := httptest.NewServer(serve)
	t.Cleanup(server.Close)
	return New(Config{Server: server.URL})
}

func TestPathEscapesNames(t *testing.T) {
	assert.Equal(t, "/api/v1/nodes", Path("v1", "", "nodes"))
	assert.Equal(t, "/apis/apps/v1/namespaces/a%2Fb/deployments/c%3F/scale", Path("apps/v1", "a/b", "deployments", "c?", "scale"))
}

func TestListTakesSmallerPagesOfLargeObjects(t *testing.T) {
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.FormValue("limit") != "25":
			fmt.Fprint(w, strings.Repeat(" ", maxResponse+1))
		case r.FormValue("continue") == "":
			fmt.Fprint(w, `{"metadata":{"continue":"a&b"},"items":["first"]}`)
		default:
			fmt.Fprintf(w, `{"items":[%q]}`, r.FormValue("continue"))
		}
	})
	all, err := List[string](t.Context(), c, "/things")
	require.NoError(t, err)
	assert.Equal(t, []string{"first", "a&b"}, all)
	assert.ErrorIs(t, c.Get(t.Context(), "/things", &Map{}), ErrTooLarge)
}

func TestARedirectIsARefusal(t *testing.T) {
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/elsewhere", http.StatusFound) })
	assert.Equal(t, http.StatusFound, Code(c.Delete(t.Context(), "/thing")))
}

func TestWatchEndsWithTheServersError(t *testing.T) {
	c := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"type":"ADDED","object":{}}`+"\n"+`{"type":"ERROR","object":{"code":410,"message":"too old"}}`)
	})
	var types []string
	err := c.Watch(t.Context(), "/things", "1", func(e Event) error { types = append(types, e.Type); return nil })
	assert.Equal(t, []string{"ADDED"}, types)
	assert.EqualError(t, err, "watch /things: too old (410)")
}
