// Package vpc implements the networking operations of EC2: VPCs, subnets, route tables, gateways, security groups,
// network ACLs, interfaces, elastic IPs, peering, endpoints, flow logs and availability zones.
//
// Handlers only write the desired state (ec2api). The network domain programs the nodes from those records and writes
// back a status. Responses are rendered from the records on each call (View), and filters match on the response.
//
// Other services get interfaces through ec2api.Networks (provided.go). The instance package uses Change and View, so
// that an instance and its interfaces are written in one transaction.
package vpc
