// Package addons has the catalogue of add-ons, installs their objects in a cluster, and keeps a load balancer for each
// of its Services and Ingresses that asks for one.
//
// It stores nothing. What it has made is found again by name: stacks of ELBv2 by their keys, and security groups by
// their names, both of which contain the cluster's ID. Objects in a cluster are a tenant's input: they can name only
// subnets and security groups of the cluster's VPC, and only addresses of its nodes become targets.
package addons
