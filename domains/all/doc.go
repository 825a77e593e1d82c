// Package all lists the modules of all services. Gateways serve only the operations that are in this list.
package all
