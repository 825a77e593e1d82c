// Package engine plans and runs the operations of stacks.
//
// Each status that ends in IN_PROGRESS is a phase: one walk over the stack's resources in dependency order, followed by
// one transaction that sets the next status. A phase starts from the stored records alone, so starting it again after a
// crash continues it. A step is committed before its handler runs. Its result is committed at the latest together with
// the first step that depends on it.
//
// An update deletes nothing until it can no longer be rolled back. Replaced and removed resources wait for the cleanup
// phase, and a rollback returns to the original physical resources.
//
// Several resources can declare one provider.Part, for example while an update moves it from one to another. It is
// removed only with its last owner in the account. An earlier removal returns it to the content of a remaining owner.
package engine
