package ec2api

import (
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// CredentialsCall gets the role credentials of an instance for the metadata service of the node that runs it. Daemons
// issue them, so that vpcd needs no sealing key.
var CredentialsCall = rpc.Method[CredentialRequest, *Credentials]{
	Subject:  "spinifex.ec2.credentials",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.VPCD},
	Request:  rpc.JSON[CredentialRequest]{},
	Response: rpc.Envelope[*Credentials]{Field: "credentials"},
	Parallel: 16,
	Timeout:  4 * time.Second,
}

// FlowFileCall takes a flow log file to a daemon, because vpcd has no access to S3 buckets or log groups.
var FlowFileCall = rpc.Method[FlowFile, rpc.None]{
	Subject:  "spinifex.ec2.flowfile",
	Route:    rpc.AnyDaemon,
	From:     []rpc.Role{rpc.VPCD},
	Request:  rpc.JSON[FlowFile]{},
	Response: rpc.ErrorText{},
	Timeout:  20 * time.Second,
}
