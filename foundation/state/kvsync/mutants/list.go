package main

import "slices"

// mutants returns the planted bugs. Each removes a rule that might look unnecessary.
func mutants() []mutant {
	return slices.Concat(contending(), holding(), releasing(), electing(), claiming(), grouping(), sharing(),
		reported())
}

func contending() []mutant {
	return []mutant{
		{
			name: "contender waits for half of T", file: "acquire.go",
			old: "now.Sub(obs.since) < max(c.ttl, obs.ttl)", new: "now.Sub(obs.since) < max(c.ttl, obs.ttl)/2",
			killer: "TestLeaseTakeoverNeedsAFullOwnObservation",
		},
		{
			name: "contender ignores the record's time to live", file: "acquire.go",
			old: "now.Sub(obs.since) < max(c.ttl, obs.ttl)", new: "now.Sub(obs.since) < c.ttl",
			killer: "TestLeaseHonoursTheLongerTTLOfTheRecord",
		},
		{
			name: "a change does not restart the observation", file: "acquire.go",
			old:    "if obs.since.IsZero() || read.rev != obs.rev || read.rec.Nonce != obs.nonce {",
			new:    "if obs.since.IsZero() {",
			killer: "TestLeaseObservationRestartsOnARenewalAndIgnoresStaleReads",
		},
		{
			name: "an older read restarts the observation", file: "acquire.go",
			old: "if read.rev < obs.rev {", new: "if read.rev < obs.rev && false {",
			killer: "TestLeaseObservationRestartsOnARenewalAndIgnoresStaleReads",
		},
		{
			name: "contender counts by the wall clock", file: "acquire.go",
			old: "now.Sub(obs.since) < max(c.ttl, obs.ttl)", new: "now.Round(0).Sub(obs.since.Round(0)) < max(c.ttl, obs.ttl)",
			killer: "TestScenario_WallClockJumps",
		},
		{
			name: "any record of the holder's name is adopted", file: "acquire.go",
			old: " && rec.Incarnation != \"\" && rec.Incarnation != c.incarnation &&\n\t\t\tc.provenDead(rec.Incarnation):", new: ":",
			killer: "TestScenario_EqualNames",
		},
		{
			name: "a lease does not adopt its own late write", file: "acquire.go",
			old: `rec.Nonce != "" && slices.Contains(c.unresolved, rec.Nonce)`, new: "false",
			killer: "TestLeaseAdoptsItsLateWrite",
		},
		{
			name: "a transferred lease is anybody's", file: "acquire.go",
			old: "case rec.Holder == c.holder && rec.transferred():", new: "case rec.transferred():",
			killer: "TestLeaseTransfer",
		},
		{
			name: "the answer to a write is not looked for by its nonce", file: "storecalls.go",
			old: "read.rec.Nonce == rec.Nonce:", new: "read.rec.Nonce == rec.Nonce && false:",
			killer: "TestLeaseUnansweredAcquireIsFoundByItsNonce",
		},
		{
			name: "a grant that came too late counts", file: "acquire.go",
			old: "late := took >= validity(l.ttl)", new: "late := false && took >= validity(l.ttl)",
			killer: "TestLeaseGrantThatCameTooLateIsRefused",
		},
		{
			name: "a grant counts from its answer", file: "acquire.go",
			old: "sent: o.sent}", new: "sent: readClock()}",
			killer: "TestLeaseUnansweredAcquireIsFoundByItsNonce",
		},
		{
			name: "a store that went backwards is believed", file: "acquire.go",
			old: "o.rev <= floor", new: "o.rev <= floor && false",
			killer: "TestLeaseRefusesARegressedStore",
		},
		{
			name: "goroutines of one process are not excluded", file: "lease.go",
			old: "case l.busy || l.acq != nil && !l.acq.ended:", new: "case l.busy:",
			killer: "TestLeaseExcludesWithinItsProcess",
		},
		{
			name: "two goroutines acquire at once", file: "lease.go",
			old: "case l.busy || l.acq != nil && !l.acq.ended:", new: "case l.acq != nil && !l.acq.ended:",
			killer: "TestLeaseExcludesWithinItsProcess",
		},
	}
}

func holding() []mutant {
	return []mutant{
		{
			name: "a holder believes for T", file: "lease.go",
			old: "return ttl * 2 / 3", new: "return ttl",
			killer: "TestScenario_Blackhole",
		},
		{
			name: "a holder believes for T, as the simulation sees it", file: "lease.go",
			old: "return ttl * 2 / 3", new: "return ttl",
			killer: "TestSim", in: "kvsynctest",
		},
		{
			name: "validity is not computed at the call", file: "lease.go",
			old: "return max(0, validity(l.ttl)-l.acq.sent.heldSince(now))", new: "return validity(l.ttl)",
			killer: "TestScenario_SuspendedHost",
		},
		{
			name: "suspended time does not count", file: "clock.go",
			old: "elapsed += s", new: "elapsed += 0 * s",
			killer: "TestHeldSinceCountsTheLargestClock",
		},
		{
			name: "a wall clock set forward does not count", file: "clock.go",
			old: "max(now.at.Sub(i.at), now.at.Round(0).Sub(i.at.Round(0)))", new: "now.at.Sub(i.at)",
			killer: "TestScenario_WallClockJumps",
		},
		{
			name: "a renewal counts from its answer", file: "renew.go",
			old: "a.rev, a.nonce, a.sent = rev, nonceOf(nonce), sent\n", new: "a.rev, a.nonce, a.sent = rev, nonceOf(nonce), now\n",
			killer: "TestLeaseRenewalCountsFromItsSend",
		},
		{
			name: "a refusal at the same revision is a loss", file: "renew.go",
			old: "case read.rev <= rev:", new: "case read.rev < rev:",
			killer: "TestLeaseRefusalThatProvesNothingKeepsIt",
		},
		{
			name: "an earlier renewal that landed is another's", file: "renew.go",
			old: "case ours && !read.undecodable:", new: "case ours && read.undecodable:",
			killer: "TestLeaseFindsAnEarlierRenewalThatLanded",
		},
		{
			name: "a failed renewal is not repeated", file: "renew.go",
			old: "k.due = time.Now().Add(max(minRetry, min(retryAfter(k.ttl), valid/2)))", new: "k.due = time.Now().Add(k.ttl + 0*valid)",
			killer: "TestScenario_OneFailedRenewal",
		},
		{
			name: "the last retries come no sooner", file: "renew.go",
			old: "min(retryAfter(k.ttl), valid/2)", new: "min(retryAfter(k.ttl), valid)",
			killer: "TestScenario_OneFailedRenewal",
		},
		{
			name: "a loss is not noticed at V", file: "renew.go",
			old: "if valid <= 0 {", new: "if valid <= 0 && false {",
			killer: "TestLeaseIsLostAtVWhateverTheErrors",
		},
		{
			name: "who was replaced renews on", file: "renew.go",
			old: "\tdefault:\n\t\tk.lose(k.acq, \"replaced\")", new: "\tdefault:",
			killer: "TestScenario_OneRevisionTakenTwice",
		},
	}
}

func releasing() []mutant {
	return []mutant{
		{
			name: "an unlock leaves the key", file: "release.go",
			old: "if !l.deleteRecord(ctx, rev, pending) {", new: "if rev == 0 && !l.deleteRecord(ctx, rev, pending) {",
			killer: "TestLeaseExcludesAndFrees",
		},
		{
			name: "an old token unlocks", file: "release.go",
			old:    "a == nil || a.ended || a.generation != tok.Generation {\n\t\tl.mu.Unlock()\n\t\treturn\n",
			new:    "a == nil || a.ended {\n\t\tl.mu.Unlock()\n\t\treturn\n",
			killer: "TestLeaseExcludesAndFrees",
		},
		{
			name: "an unlock does not know its own renewal", file: "release.go",
			old:    "_, ours := pending[read.rec.Nonce]\n\t\tswitch {\n\t\tcase read.err != nil:\n\t\t\tfailures++",
			new:    "ours := pending == nil\n\t\tswitch {\n\t\tcase read.err != nil:\n\t\t\tfailures++",
			killer: "TestScenario_UnlockRacesARenewal",
		},
		{
			name: "an unlock does not wait for a write in flight", file: "release.go",
			old: "if !sleep(ctx, l.jitter(wait)) {", new: "if sleep(ctx, l.jitter(wait)) {",
			killer: "TestScenario_UnlockRacesARenewal",
		},
		{
			name: "an unlock waits for a stuck store", file: "release.go",
			old: "context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)", new: "context.WithTimeout(context.WithoutCancel(ctx), 10*unlockTimeout)",
			killer: "TestScenario_StuckStore",
		},
		{
			name: "contexts outlive their acquisition", file: "lease.go",
			old: "\t\tcancel(ErrLost)\n\t}\n\tclear(a.cancels)", new: "\t\t_ = cancel\n\t}\n\tclear(a.cancels)",
			killer: "TestLeaseIsLostAtVWhateverTheErrors",
		},
		{
			name: "a break frees whoever holds the key", file: "observe.go",
			old: "if read.absent || current != tok {", new: "if read.absent {",
			killer: "TestObserveAndBreak",
		},
	}
}

func electing() []mutant {
	return []mutant{
		{
			name: "a waiter does not hear of a delete", file: "campaign.go",
			old: "case l.observe(u):", new: "case l.observe(u) && false:",
			killer: "TestLeaseLockWakesOnDeleteAndOnExpiry",
		},
		{
			name: "a waiter does not wake when a record expires", file: "campaign.go",
			old: "until = min(until, time.Until(at))", new: "_ = at",
			killer: "TestLeaseLockWakesOnDeleteAndOnExpiry",
		},
		{
			name: "a stuck call holds a campaign", file: "campaign.go",
			old: "ctx, cancel := context.WithTimeout(ctx, c.lease.ttl)", new: "ctx, cancel := context.WithCancel(ctx)",
			killer: "TestScenario_OutageEndsByItself",
		},
		{
			name: "a crowd does not spread out", file: "campaign.go",
			old: "if after == 0 || !u.Deleted {", new: "if after >= 0 || !u.Deleted {",
			killer: "TestElectionHandOverMakesNoHerd",
		},
		{
			name: "who was only slower waits longer the next time", file: "campaign.go",
			old: "\t\t\t\tc.seen++\n", new: "\t\t\t\tl.increaseBackoff()\n",
			killer: "TestCrowdTakesTurns",
		},
		{
			name: "who has waited long does not go first", file: "campaign.go",
			old: "backoff/time.Duration(1+seen)", new: "backoff",
			killer: "TestCrowdTakesTurns",
		},
		{
			name: "a contender goes out of turn", file: "turns.go",
			old: "if o.generation < t.mine {", new: "if o.generation < 1 {",
			killer: "TestCrowdTakesTurns",
		},
		{
			name: "a try that failed is not repeated soon", file: "campaign.go",
			old: "min(max(2*c.retry, firstRetry), retryAfter(c.lease.ttl))", new: "retryAfter(c.lease.ttl)",
			killer: "TestLockTriesSoonAgain",
		},
		{
			name: "a session is kept for one that needed it once", file: "session.go",
			old: "if g.user != nil && g.user.uses(s) {", new: "if g.user != nil {",
			killer: "TestGroupEndsItsSessionWithTheLastMember",
		},
		{
			name: "the key is released before the work has stopped", file: "election.go",
			old: "defer close(stopped)\n\t\tcallLost(lease, onLost)\n\t\t<-drained(work)", new: "defer close(stopped)\n\t\tcallLost(lease, onLost)",
			killer: "TestElectionOrderOnTheWayOut",
		},
		{
			name: "work that overruns is released early", file: "election.go",
			old: "lease.letExpire(tok)", new: "lease.Unlock(context.WithoutCancel(ctx), tok)",
			killer: "TestScenario_WorkThatDoesNotStop",
		},
		{
			name: "onLost is not called for a loss", file: "election.go",
			old: "case <-lost:\n\t\t\tcancel(ErrLost)\n\t\t\tcallLost(lease, onLost)", new: "case <-lost:\n\t\t\tcancel(ErrLost)",
			killer: "TestScenario_RejectedRenewals",
		},
		{
			name: "a worker that exits goes on leading", file: "election.go",
			old: "err = errExited", new: "err = nil",
			killer: "TestScenario_WorkerDies",
		},
		{
			name: "who failed does not sit out", file: "election.go",
			old: "lease.Unlock(context.WithoutCancel(ctx), tok)\n\t\t\treturn false", new: "lease.Unlock(context.WithoutCancel(ctx), tok)\n\t\t\treturn true",
			killer: "TestElectionFailedWorkSitsOut",
		},
	}
}

func claiming() []mutant {
	return []mutant{
		{
			name: "a claim of an equal name is adopted", file: "claim.go",
			old: "read.rec.Holder == c.holder && (read.rec.Incarnation == inc || provenDead(c.store, read.rec.Incarnation))", new: "read.rec.Holder == c.holder && inc != \"\"",
			killer: "TestClaimAdoption",
		},
		{
			name: "an adopted claim changes its generation", file: "claim.go",
			old: "at, generation = read.rev, read.rec.token(read.rev).Generation", new: "at, generation = read.rev, 0",
			killer: "TestClaimAdoption",
		},
		{
			name: "a claim is taken over from whoever has it", file: "claim.go",
			old: "case read.rec.token(read.rev) != from:", new: "case read.rec.token(read.rev) != from && false:",
			killer: "TestClaimLifecycle",
		},
		{
			name: "an old token frees a claim", file: "claim.go",
			old: "case read.absent, read.undecodable, read.rec.token(read.rev) != tok:", new: "case read.absent, read.undecodable:",
			killer: "TestClaimLifecycle",
		},
		{
			name: "a claim is held twice in one process", file: "claim.go",
			old: "; mine != (Token{}) {", new: "; mine != (Token{}) && false {",
			killer: "TestClaimLifecycle",
		},
	}
}

func grouping() []mutant {
	return []mutant{
		{
			name: "a session is not marked dead", file: "sessiontracker.go",
			old: "\t\tif !due {\n\t\t\treturn false, nil\n\t\t}", new: "\t\tif !due || !read.absent {\n\t\t\treturn due, nil\n\t\t}",
			killer: "TestGroupSessionIsMarkedDeadByAWrite",
		},
		{
			name: "an absent session is believed", file: "sessiontracker.go",
			old: "\t\tif !due {\n\t\t\treturn false, nil\n\t\t}", new: "\t\tif !due || read.absent {\n\t\t\treturn due, nil\n\t\t}",
			killer: "TestGroupAbsentSessionIsProvenByAWrite",
		},
		{
			name: "a session is dead at first sight", file: "sessiontracker.go",
			old: "return read.rec, read.rev, now.Sub(s.since) >= max(m.ttl, s.ttl)", new: "return read.rec, read.rev, now.Sub(s.since) >= 0",
			killer: "TestGroupMembersOfACrashedProcessAreTakenAfterT",
		},
		{
			name: "members outlive their session", file: "session.go",
			old: "g.endMembers(s)\n\t\t\tg.dropOrphans", new: "g.dropOrphans",
			killer: "TestGroupMembersOfACrashedProcessAreTakenAfterT",
		},
		{
			name: "a stuck store keeps a loss from members", file: "session.go",
			old: "context.WithCancel(s.lease.Context(context.Background()))", new: "context.WithCancel(context.Background())",
			killer: "TestScenario_StuckStore",
		},
		{
			name: "a broken member is not noticed", file: "session.go",
			old: "\t\t\tdefault:\n\t\t\t\tg.handleMemberUpdate(s, u)", new: "\t\t\tdefault:",
			killer: "TestGroupNoticesABrokenMember",
		},
		{
			name: "a member is lost to one old answer", file: "session.go",
			old: "const reads = 3", new: "const reads = 1",
			killer: "TestGroupMemberIsNotLostToAnOldAnswer",
		},
		{
			name: "a member is lost to one old answer, as the simulation sees it", file: "session.go",
			old: "const reads = 3", new: "const reads = 1",
			killer: "TestSimLosesNothingToMildFaults", in: "kvsynctest",
		},
		{
			name: "orphans are left", file: "session.go",
			old: "\t\t\tg.deleteOrphans(ctx)\n", new: "",
			killer: "TestGroupDeletesWhatAnUnlockCouldNot",
		},
		{
			name: "a grant that was overtaken counts", file: "acquire.go",
			old: "if max(l.rev, l.watchedRev) > o.rev {", new: "if max(l.rev, l.watchedRev) > o.rev && false {",
			killer: "TestGroupMemberBrokenBeforeItsGrant",
		},
		{
			name: "a member is granted under a lost session", file: "acquire.go",
			old: "late = !s.lease.Held()", new: "late = false && !s.lease.Held()",
			killer: "TestGroupGrantNeedsItsSession",
		},
		{
			name: "a contender begins a session for nothing", file: "acquire.go",
			old: " || l.group != nil && !l.group.inSession()", new: "",
			killer: "TestGroupContenderWritesNothing",
		},
		{
			name: "who is forgotten meanwhile keeps the key", file: "lease.go",
			old: "err == nil && forgotten {", new: "err == nil && forgotten && false {",
			killer: "TestForgetEndsATryLockUnderWayAndAWaiter",
		},
	}
}

// reported are planted bugs that failures reported in public are checked with.
func reported() []mutant {
	return []mutant{
		{
			name: "terms of hundreds of contenders overlap", file: "acquire.go",
			old: "now.Sub(obs.since) < max(c.ttl, obs.ttl)", new: "now.Sub(obs.since) < max(c.ttl, obs.ttl)/2",
			killer: "TestScenario_HundredsOfContenders",
		},
		{
			name: "onLost is called without a term", file: "election.go",
			old: "case ctx.Err() != nil:\n\t\t\treturn\n\t\tcase lease.isForgotten():", new: "case ctx.Err() != nil:\n\t\t\tcallLost(lease, onLost)\n\t\t\treturn\n\t\tcase lease.isForgotten():",
			killer: "TestScenario_CancelledBeforeItLed",
		},
		{
			name: "a time to live of zero is taken", file: "lease.go",
			old: "if ttl <= 0 {", new: "if ttl < 0 {",
			killer: "TestScenario_OnlyTCanBeChosen",
		},
		{
			name: "a waiter does not hear that it is forgotten", file: "campaign.go",
			old: "gone := l.forgottenSignal()", new: "gone := make(chan struct{})",
			killer: "TestScenario_WaiterOutlivesItsSession",
		},
		{
			name: "a watch that is opened again restarts the observation", file: "campaign.go",
			old: "if u.Rev == l.rev && l.obs != nil {", new: "if u.Rev == l.rev && l.obs == nil {",
			killer: "TestScenario_StoreLeaderChanges",
		},
		{
			name: "a lease stays busy after it was acquired", file: "lease.go",
			old: "l.busy = false\n", new: "l.busy = l.acq != nil\n",
			killer: "TestScenario_StuckAlreadyHeld",
		},
		{
			name: "a late write blocks its own lease", file: "acquire.go",
			old: `rec.Nonce != "" && slices.Contains(c.unresolved, rec.Nonce)`, new: "false",
			killer: "TestScenario_LateAcquiringWrite",
		},
		{
			name: "an answer past the deadline restores what was held", file: "renew.go",
			old: "rev <= a.rev || validity(k.ttl) <= a.sent.heldSince(now) {", new: "rev <= a.rev {",
			killer: "TestScenario_AnswerPastTheDeadline",
		},
		{
			name: "a refusal over nothing costs a renewal", file: "renew.go",
			old: "if k.quick >= quickRetries {", new: "if k.quick >= 0*quickRetries {",
			killer: "TestScenario_RefusedAtTheRightRevision",
		},
	}
}
