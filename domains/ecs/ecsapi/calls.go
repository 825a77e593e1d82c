package ecsapi

import (
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// CredentialsCall gets the role credentials of a task for the agent that runs it. The request's Instance is the task.
var CredentialsCall = rpc.Method[ec2api.CredentialRequest, *ec2api.Credentials]{
	Subject:  "spinifex.ecs.credentials",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.Agent},
	Request:  rpc.JSON[ec2api.CredentialRequest]{},
	Response: rpc.Envelope[*ec2api.Credentials]{Field: "credentials"},
	Parallel: 16,
	Timeout:  4 * time.Second,
}

// TagsRequest names the task of a TagsCall.
type TagsRequest struct {
	Account string `json:"account"`
	Task    string `json:"task"`
}

// TagsCall gets the tags of a task for the agent that runs it.
var TagsCall = rpc.Method[TagsRequest, map[string]string]{
	Subject:  "spinifex.ecs.tags",
	Route:    rpc.FromNode,
	From:     []rpc.Role{rpc.Agent},
	Request:  rpc.JSON[TagsRequest]{},
	Response: rpc.Envelope[map[string]string]{Field: "tags"},
	Parallel: 16,
	Timeout:  4 * time.Second,
}
