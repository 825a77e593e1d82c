// Package netpolicy enforces Kubernetes' NetworkPolicies for the pods of one node, with nftables rules in the node's
// network namespace.
//
// sigs.k8s.io/kube-network-policies is not used because it needs the nftables expression "queue" (CONFIG_NFT_QUEUE).
// A node runs on its host's kernel, and some lack it. These rules need nothing that kube-proxy does not, and they stay
// in force while the API server is unavailable.
package netpolicy
