// Package supervisor runs in the machine of a Kubernetes node. It prepares mounts, cgroups and the pod network, keeps
// containerd, the kubelet and kube-proxy running, and serves cluster DNS and the registry mirror.
//
// Everything happens in the machine's own namespaces. Pods survive the restart of any program; if the supervisor itself
// ends, the machine reboots.
package supervisor
