// Package records keeps the records of accounts in memory and changes any number of them at once: a change sees
// all records of an account as they were at one moment, and lands whole or not at all.
//
//	kinds := records.NewKinds(records.Of[Box](1), records.Of[Toy](1))
//	toys := records.New(records.Options{Bucket: bucket, Kinds: kinds}) // of use while toys.Run runs
//
//	toy, err := records.Change(ctx, toys, func(tx *records.Tx) (*Toy, error) {
//		box := records.Edit[Box](tx, account, id)
//		... refuse, or change what is there and tx.Put it ...
//	}, account)
//
// # How it works
//
// The records of one bucket have the keys "<account>.<kind>.<id>". Whoever changes some writes them in one
// atomic batch, whose last write is the account's mark, "<account>.mark", and carries the condition that the mark
// is still the one that was looked at. So of two changes at once, on whichever nodes, one is refused, looks
// again and decides anew; a rule over any number of records needs no lock and no clean-up after a crash.
//
// Every process that uses a Records follows the bucket and has all of it in memory. What arrives of an
// account is shown when its mark arrives. A record that was only moved (kvstore.Bucket.RetireMarkers)
// waits for no mark and is no change.
//
// A snapshot can still show part of a change briefly, until the next mark arrives: a lagging watch can skip a record
// that the following change is overwriting (see kvstore.Gaps). A change cannot commit on such a snapshot of its
// own accounts; [Tx.Others] states what holds for the rest. [Records.Read] shows in full every change that was
// acknowledged before the call.
//
// # Events
//
// [Tx.Emit] adds an event to the batch, in a slot of the account's outbox, "<account>.outbox.<number>". The process
// that committed the change publishes the event and frees the slot. If it does not within three seconds, any other
// process with [Options.Events] does. Slots are not records: snapshots and watchers do not see them.
//
// # Costs
//
// A change is one round trip when nothing stands in its way. The changes of one account are committed one after
// the other: some hundreds a second. With [Options.GroupCommit], those that arrive during a commit are decided in order
// and share the next batch, which keeps only the last write of each record but all events.
//
// Records that are large, or read by key alone, are better kept in a kvstore.Store.
package records
