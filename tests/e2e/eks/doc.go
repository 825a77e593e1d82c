// Package eks tests Kubernetes clusters of a real cloud with the AWS CLI, the SDK, kubectl and helm. The default run
// shares one cluster; -full adds upgrades, faults and three nodes.
package eks
