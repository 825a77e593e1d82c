// Package ec2 serves the Amazon EC2 API. It composes three packages that share one bucket (ec2api.Bucket):
//
//	vpc       VPCs and everything in them: subnets, routes, gateways, security groups, interfaces, flow logs
//	volume    EBS volumes, snapshots and images
//	instance  instances, key pairs and launch templates; it imports the other two
//
// This package holds what spans all three: tags, quotas, IAM condition keys, and the creation and removal of accounts.
//
// # Records
//
// A handler reads one snapshot of the account's records and commits its writes in one atomic batch
// (foundation/state/records). Invariants over several records therefore hold on any number of nodes: two interfaces
// never get the same address, and a subnet never outlives its VPC. Package ec2api defines the records.
//
// Public addresses and network identifiers are unique across accounts. A change that allocates one also includes the
// system account, which serializes it with every other such change.
//
// # What survives a crash
//
// Every acknowledged write. A retry with the same client token finds the resource of the first call, because the
// resource's ID is derived from the token.
package ec2
