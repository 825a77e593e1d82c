// Package datachannel serves the sessions of package sessionapi at a gateway, in the protocol of AWS's
// session-manager-plugin.
package datachannel
