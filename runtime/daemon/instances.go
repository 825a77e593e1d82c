package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/messaging"
)

// credentialsPrefix and a node's name is the subject on which its metadata service asks for the role credentials of
// instances. A vpcd may publish only on its own, so the subject proves who asks, and it needs no sealing key.
const credentialsPrefix = "spinifex.ec2.credentials."

type credentialResponse struct {
	Credentials *ec2api.Credentials `json:"credentials,omitzero"`
	Error       string              `json:"error,omitzero"`
}

func askCredentials(ctx context.Context, conn *messaging.Conn, node string,
	r ec2api.CredentialRequest) (*ec2api.Credentials, error) {
	return requestCredentials(ctx, conn, credentialsPrefix+node, r)
}

func requestCredentials(ctx context.Context, conn *messaging.Conn, subject string,
	r ec2api.CredentialRequest) (*ec2api.Credentials, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	msg, err := conn.Raw().RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, fmt.Errorf("ask for credentials: %w", err)
	}
	var response credentialResponse
	if err := json.Unmarshal(msg.Data, &response); err != nil {
		return nil, fmt.Errorf("read credentials: %w", err)
	}
	if response.Credentials == nil {
		return nil, errors.New(response.Error)
	}
	return response.Credentials, nil
}

// instanceCredentials is the loop that answers the metadata services.
func (p *process) instanceCredentials(service *ec2.Service) domainapi.Domain {
	return p.serveCredentials("ec2.credentials", credentialsPrefix, service.InstanceCredentials)
}

type credentialIssuer func(ctx context.Context, node string, r ec2api.CredentialRequest) (*ec2api.Credentials, error)

func (p *process) serveCredentials(loop, prefix string, issue credentialIssuer) domainapi.Domain {
	run := func(ctx context.Context) error {
		sub, err := p.conn.Raw().QueueSubscribeSync(prefix+"*", "daemons")
		if err != nil {
			return fmt.Errorf("subscribe to requests for credentials: %w", err)
		}
		defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
		var workers errgroup.Group
		workers.SetLimit(16)
		for {
			msg, err := sub.NextMsgWithContext(ctx)
			if err != nil {
				return errors.Join(context.Cause(ctx), err, workers.Wait())
			}
			workers.Go(func() error {
				node := strings.TrimPrefix(msg.Subject, prefix)
				if body, err := answerCredentials(ctx, issue, node, msg.Data); err == nil {
					_ = msg.Respond(body) // the node asks again
				}
				return nil
			})
		}
	}
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: loop, Run: run}}}
}

// answerCredentials leaves the logging of errors to the node that asks.
func answerCredentials(ctx context.Context, issue credentialIssuer, node string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	var r ec2api.CredentialRequest
	var response credentialResponse
	err := json.Unmarshal(request, &r)
	if err == nil {
		response.Credentials, err = issue(ctx, node, r)
	}
	if err != nil {
		response.Error = err.Error()
	}
	return json.Marshal(response)
}
