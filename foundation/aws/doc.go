// Package aws defines what all of the cloud's AWS services share, independent of the wire protocol: Operation, Call,
// Authorization, Error, ARN, and the Client with which one service calls another.
//
// Its subpackages implement the protocols: models (AWS's API models), api (generated types), wire (codecs), sigv4
// (request signatures), policy (IAM policy documents and their evaluation) and modelcheck (validation of responses).
package aws
