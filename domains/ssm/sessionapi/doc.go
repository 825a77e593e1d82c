// Package sessionapi is how a service gives a caller a terminal in a machine, or a forwarded port: ECS Exec and
// Session Manager do.
//
// The operation leaves a Ticket in the memory of the daemon that answers it, and returns a token that names this daemon.
// The client opens a WebSocket at any gateway and sends the token. That gateway redeems it, which works once, and has
// the daemon run the ticket's command. Nothing is stored: a session ends with its gateway, its daemon or its agent.
package sessionapi
