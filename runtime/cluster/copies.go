package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// pathCopy verifies a node's copy of a stream. It is on the join port because it must work before NATS starts.
const pathCopy = "/v1/copy"

type copyRequest struct {
	Stream string `json:"stream"`
}

func (s *Server) serveCopy(w http.ResponseWriter, r *http.Request) {
	state, _ := s.now()
	peer, ok := pki.Peer(r.TLS)
	if _, member := state.Member(peer.Node); !ok || peer.Use != pki.UseNode || !member {
		answer(w, http.StatusForbidden, &refusal{Message: "expected the certificate of a node of this cluster"})
		return
	}
	var req copyRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		answer(w, http.StatusBadRequest, &refusal{Message: "expected a stream name as JSON"})
		return
	}
	found, err := s.hooks.Inspect(r.Context(), req.Stream)
	if err != nil {
		answer(w, http.StatusServiceUnavailable, &refusal{Message: err.Error()})
		return
	}
	answer(w, http.StatusOK, found)
}

// Copies asks every other member to verify its copy of a stream.
func (s *Server) Copies(ctx context.Context, stream string) storecheck.Copies {
	state, _ := s.now()
	others := slices.DeleteFunc(slices.Clone(state.Members), func(m Member) bool { return m.Name == state.Node })
	copies := make(storecheck.Copies, len(others))
	var requests sync.WaitGroup
	for i, m := range others {
		requests.Go(func() {
			err := call(ctx, m.Join, s.id.Client(), pathCopy, copyRequest{Stream: stream}, &copies[i])
			if refused, ok := errors.AsType[*refusal](err); ok && refused.Status == http.StatusNotFound {
				copies[i] = storecheck.Copy{Condition: storecheck.CopyUnchecked}
			} else if err != nil {
				copies[i] = storecheck.Copy{Condition: storecheck.CopyUnreachable}
			}
			if stream == storecheck.StreamList && copies[i].Condition == storecheck.CopyAbsent {
				copies[i].Condition = storecheck.CopyUnchecked // 0.3 has looked for a stream of that name
			}
			copies[i].Node = m.Name
		})
	}
	requests.Wait()
	return copies
}
