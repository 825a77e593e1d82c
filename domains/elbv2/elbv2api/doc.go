// Package elbv2api is what other services use of Elastic Load Balancing: the targets of target groups, the
// addresses and health of load balancers, and whole load balancers that a service keeps.
package elbv2api
