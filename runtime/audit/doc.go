// Package audit delivers a process's events to the audit log. Backlog retries events that the log did not accept, and
// ClusterEvents collects the events of the cluster itself. Both are in memory, so a crash loses what is waiting.
package audit
