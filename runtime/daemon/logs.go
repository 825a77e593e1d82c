package daemon

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/logs"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// logWrites is how many batches of other processes a daemon stores at once.
const logWrites = 32

// newLogs returns the daemon's one CloudWatch Logs.
func (p *process) newLogs(host domainapi.Host) *logs.Service {
	if p.domains.logs == nil {
		p.domains.logs = logs.New(host, logs.Options{MaxBytes: p.cfg.Logs.MaxMiB << 20, DiskFull: p.disks.refuse})
	}
	return p.domains.logs
}

// logsDomain is the service with the loop that answers the logWriter of other roles.
func (p *process) logsDomain(host domainapi.Host) domainapi.Domain {
	d := p.newLogs(host).Domain()
	d.Loops = append(d.Loops, domainapi.Loop{Name: "logs.writes", Run: p.serveLogWrites})
	return d
}

func logsInGateway() hosted.Service {
	return hosted.Service{BodyLimits: map[string]int64{"logs": logs.BodyLimit}}
}

func (p *process) serveLogWrites(ctx context.Context) error {
	sub, err := p.conn.Raw().QueueSubscribeSync(logSubject, "daemons")
	if err != nil {
		return fmt.Errorf("subscribe to log events: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
	var writes errgroup.Group
	writes.SetLimit(logWrites)
	for {
		msg, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			return errors.Join(context.Cause(ctx), err, writes.Wait())
		}
		writes.Go(func() error {
			_ = msg.Respond(p.storeLogs(ctx, msg.Data)) // without an answer the writer tries again
			return nil
		})
	}
}

// storeLogs returns the answer to a message on logSubject.
func (p *process) storeLogs(ctx context.Context, body []byte) []byte {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	var batch logsapi.Batch
	err := gob.NewDecoder(bytes.NewReader(body)).Decode(&batch)
	if err == nil {
		err = p.domains.logs.Write(ctx, batch)
	}
	if err == nil {
		return nil
	}
	told, ok := errors.AsType[*aws.Error](err)
	if !ok {
		told = aws.Unavailable(err.Error())
	}
	answer, _ := json.Marshal(told) // it has only strings and a number
	return answer
}
