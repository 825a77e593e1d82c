package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	// flowFileSubject takes the files of flow logs to a daemon, because a vpcd has no access to buckets. The answer is
	// empty, or says why the file was not stored.
	flowFileSubject = "spinifex.ec2.flowfile"
	flowFileTimeout = 20 * time.Second
)

func (p *process) sendFlowFile(ctx context.Context, file ec2api.FlowFile) error {
	body, err := json.Marshal(file)
	if err != nil {
		return err
	}
	answer, err := p.conn.Raw().RequestWithContext(ctx, flowFileSubject, body)
	if err == nil && len(answer.Data) > 0 {
		err = errors.New(string(answer.Data))
	}
	return err
}

func flowLogPermit(host domainapi.Host, identities *iam.Service) func(*stsapi.Session) aws.Permit {
	return func(session *stsapi.Session) aws.Permit { return identities.PermitFor(session, host.Region, nil) }
}

// flowDelivery is the loop that stores the hosts' files.
func (p *process) flowDelivery(service *ec2.Service) domainapi.Domain {
	deliver := func(ctx context.Context, body []byte) error {
		ctx, cancel := context.WithTimeout(ctx, flowFileTimeout)
		defer cancel()
		var file ec2api.FlowFile
		if err := json.Unmarshal(body, &file); err != nil {
			return err
		}
		return service.DeliverFlows(ctx, file)
	}
	run := func(ctx context.Context) error {
		sub, err := p.conn.Raw().QueueSubscribeSync(flowFileSubject, "daemons")
		if err != nil {
			return fmt.Errorf("subscribe to flow log files: %w", err)
		}
		defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
		for {
			msg, err := sub.NextMsgWithContext(ctx)
			if err != nil {
				return errors.Join(context.Cause(ctx), err)
			}
			var failure []byte
			if err := deliver(ctx, msg.Data); err != nil {
				failure = []byte(err.Error())
			}
			_ = msg.Respond(failure) // the host logs a failure and tries again
		}
	}
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: "ec2.flowfiles", Run: run}}}
}
