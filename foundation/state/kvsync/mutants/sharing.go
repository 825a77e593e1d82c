package main

// sharing returns the planted bugs of shared sessions and short times to live.
func sharing() []mutant {
	return []mutant{
		{
			name: "a waiter does not watch sessions", file: "campaign.go",
			old:    "g != nil && !following {",
			new:    "g != nil && following {",
			killer: "TestSession_TakeoverTime",
		},
		{
			name: "a shorter time to live overrides a session's", file: "sessiontracker.go",
			old:    "return read.rec, read.rev, now.Sub(s.since) >= max(m.ttl, s.ttl)",
			new:    "return read.rec, read.rev, now.Sub(s.since) >= m.ttl",
			killer: "TestSession_TakeoverTime",
		},
		{
			name: "a watched session never expires", file: "sessiontracker.go",
			old:    " && time.Since(s.since) < m.ttl/renewDivisor",
			new:    "",
			killer: "TestSession_TakeoverTime",
		},
		{
			name: "a member that overruns never expires", file: "election.go",
			old:    "if a.session != nil {",
			new:    "if false {",
			killer: "TestSession_WorkThatDoesNotStop",
		},
		{
			name: "a member that overruns is deleted early", file: "orphans.go",
			old:    "o.due && !o.delayed()",
			new:    "o.due",
			killer: "TestSession_WorkThatDoesNotStop",
		},
		{
			name: "a session closes under a member that overruns", file: "session.go",
			old:    "if g.hasDelayedOrphan(s) {",
			new:    "if false {",
			killer: "TestSession_WorkThatDoesNotStop",
		},
		{
			name: "a session trusts a silent watch", file: "session.go",
			old:    "time.Since(verified) >= g.ttl",
			new:    "time.Since(verified) < 0",
			killer: "TestSession_BreakWithSilentWatch",
		},
		{
			name: "a leader waits for its own record", file: "election.go",
			old:    "lease.allowResume(tok)",
			new:    "",
			killer: "TestElection_ResumesAfterStall",
		},
	}
}
