// Package execution serves what a node's sandboxes need from the daemons: the function's configuration, its role's
// credentials, its image and the storage of its logs. It keeps no state.
package execution
