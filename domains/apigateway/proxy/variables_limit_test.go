package proxy

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpandMapping_LimitsTheSum(t *testing.T) {
	x := &exchange{request: &http.Request{}, body: []byte(`{"a":"` + strings.Repeat("x", 90<<10) + `"}`)}
	mapping := strings.Repeat("${request.body.a}", 10)
	value, err := x.expandMapping(mapping)
	require.NoError(t, err)
	require.Len(t, value, 900<<10)
	_, err = x.expandMapping(mapping)
	require.Error(t, err)
}

func TestExpandMapping_StopsWithTheCaller(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	x := &exchange{request: new(http.Request).WithContext(ctx)}
	_, err := x.expandMapping("$request.body.a")
	require.Error(t, err)
}
