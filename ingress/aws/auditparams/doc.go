// Package auditparams encodes the input and output of a call as CloudTrail's requestParameters and responseElements.
//
// Numbers, booleans, times and enumerations of a request are always recorded, and binary data never. Any other text is
// recorded only if members/<signing name>.txt lists its member, so a new operation or member is hidden until somebody
// has reviewed it. Each line there has the name of a shape and some of its members. A "-" before a member hides it.
// Hide whatever may hold a secret, even by misuse: contents, commands, environments, tokens and the URLs of webhooks.
//
// Of a response, only the listed members that identify a resource are recorded.
package auditparams
