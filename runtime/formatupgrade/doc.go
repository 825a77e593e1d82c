// Package formatupgrade enables new storage formats once all nodes support them, and reports the nodes that delay this.
package formatupgrade
