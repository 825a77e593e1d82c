// Package selftest uses a running cloud in a temporary account, and reports what works on each node.
//
// To add a check, add a row to the table in checks.go. A check creates its resources through a gateway and deletes
// nothing, because the account's deletion does. All checks run at the same time, and get what they share from the
// session, which creates it on first use.
//
// The account has no special rights. What no tenant can do, such as finding an instance's node, invoking a function on
// one node or running a command in a guest, goes over the operator's own connection.
package selftest
