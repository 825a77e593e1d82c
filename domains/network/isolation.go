package network

import "context"

// updateIsolation isolates the networks of the last pass from other hosts while plain traffic is not blocked, and
// reconnects them afterwards. Unlike the rest of a pass, it needs no store. The caller has the turn.
func (s *Service) updateIsolation(ctx context.Context) {
	if s.deps.Tunnels == nil {
		return
	}
	isolated := s.deps.Tunnels.unprotected()
	s.driving.Lock()
	defer s.driving.Unlock()
	if s.wanted == nil || s.wanted.Isolated == isolated && !s.isolationFailed {
		return
	}
	host := *s.wanted
	host.Isolated = isolated
	s.wanted = &host
	err := s.applyWanted(ctx, s.isolationFailed)
	if err != nil && !s.isolationFailed {
		s.deps.Log.Error("cannot change the isolation of the host's networks", "isolated", isolated, "error", err)
	}
	s.isolationFailed = err != nil
}
