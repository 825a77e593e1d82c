// Package hosted is the contract between the gateway and a service that runs inside it, because its bodies are too
// large, too slow or too foreign for a message to a daemon. A Service has three kinds of parts.
//
// Operations with InGateway pass through the whole pipeline and are then called in the gateway's process. With
// Transfers they have no deadline, with a Guard they ask for their own permissions, and they may answer *Events.
//
// A Mount serves a path in another protocol, such as an OCI registry or a WebSocket. The gateway logs and measures its
// requests and bounds them by their progress. It authenticates nobody until the handler asks its Gate to.
//
// A Site is a Mount for whole host names, under which tenants publish their own endpoints.
package hosted
