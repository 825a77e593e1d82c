package storage

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestGrow_ReportsCapacityOnceTheFileSystemHasIt(t *testing.T) {
	const small, large = 973 << 20, 1980 << 20
	// Each case has the size of the file system at each pass. Only the last pass may report the new capacity.
	for name, measured := range map[string][]int64{
		"NotMounted":         {0},
		"GrowsInPlace":       {small, small, large},
		"GrowsWhenRemounted": {small, 0, small, 0, large},
	} {
		t.Run(name, func(t *testing.T) {
			one := parse[claim](t, `{"metadata": {"name": "data", "uid": "u"},
				"status": {"capacity": {"storage": "1Gi"}},
				"spec": {"volumeName": "pv", "resources": {"requests": {"storage": "2Gi"}}}}`)
			stale := parse[persistentVolume](t, `{"spec": {"claimRef": {"uid": "u"}, "local": {"path": "v"}}}`)
			var stored persistentVolume
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method == http.MethodGet:
					assert.NoError(t, json.NewEncoder(w).Encode(stored))
				case strings.HasSuffix(r.URL.Path, "/status"):
					assert.NoError(t, json.NewDecoder(r.Body).Decode(&one))
				default:
					assert.NoError(t, json.NewDecoder(r.Body).Decode(&stored))
				}
			}))
			defer server.Close()
			account := &limitedAccount{volumes: map[string]*machinesapi.Volume{}}
			client := kube.New(kube.Config{Server: server.URL})
			controller := Controller{Client: client, Volumes: account, Usage: account}
			v := view{persistent: map[string]persistentVolume{"pv": stale}, sizes: map[string]int64{"v": gib}}
			for i, size := range measured {
				controller.Measure = func(context.Context, string) (int64, error) { return size, nil }
				require.NoError(t, controller.grow(t.Context(), v, one))
				last := i == len(measured)-1
				assert.Equal(t, last, one.Status.Capacity.Storage == "2Gi", "pass %d", i)
				assert.Equal(t, !last, one.resizing(), "pass %d", i)
			}
			assert.EqualValues(t, 2*gib, account.volumes["v"].Size)
		})
	}
}
