// Package neighbor reads and raises the limits of the kernel's neighbor tables, ARP's and IPv6's.
//
// All network namespaces of a host share the tables, and a guest needs an entry for each peer. The kernel's default of
// 1,024 entries is therefore used up by about 33 guests that all talk to each other. Only the initial network
// namespace has the settings, but netlink reports their values in every namespace.
package neighbor
