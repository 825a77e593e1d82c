// Package nodename checks that a node may change its name. It is apart from package cluster because it reads the
// machines' records.
package nodename
