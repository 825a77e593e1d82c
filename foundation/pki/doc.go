// Package pki is a cluster's own certificate authority: it makes the authority, signs the keys of nodes,
// and gives the TLS settings by which nodes know each other.
//
// # Certificates
//
// The authority's certificate is valid for ten years, a node's for 90 days; Due says when a node's is to be
// renewed, with a month to spare. Keys are ECDSA P-256. A node makes its own key and sends a signing request;
// of the request only the key is used. Who the certificate is for, a Name, is decided by whoever signs, and
// stands in the certificate as its common name (the node) and organizational unit (what it is for).
//
// A node renews its own certificate. A role on another host sends a Renewal to a node, and installs the response.
//
// Whoever has the authority's key can be every node: it is stored only wrapped for a node's own Unwrapper.
//
// The authority for the clients of a cloud's API is another one (DeriveCA): its key is derived from a secret that all
// gateways have, also those on hosts that are to know nothing of the nodes' authority.
//
// # Files
//
// An Identity lives in a directory: node.key, node.crt, ca.crt, and unwrap.key, all with mode 0600. Its TLS
// settings take a renewed certificate without a restart.
package pki
