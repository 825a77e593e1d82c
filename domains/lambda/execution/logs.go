package execution

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const ticketContext = "lambda log ticket"

// logTicket says where a sandbox logs. It stays valid after the function is changed or deleted, so that the last lines
// are not lost.
type logTicket struct {
	Account  string `json:"account"`
	Function string `json:"function"`
	ARN      string `json:"arn"`
	Role     string `json:"role"`
	Group    string `json:"group"`
}

func (s *Service) sealLogTicket(v *lambdaapi.Version) (string, error) {
	plain, err := json.Marshal(logTicket{v.Account, v.Function, v.ARN, v.Role, v.Logging.Group})
	if err != nil {
		return "", fmt.Errorf("encode the log ticket of %s: %w", v.ARN, err)
	}
	return s.host.Sealer.Seal(plain, ticketContext)
}

func (s *Service) openLogTicket(sealed string) (logTicket, error) {
	var ticket logTicket
	plain, err := s.host.Sealer.Open(sealed, ticketContext)
	if err == nil {
		err = json.Unmarshal(plain, &ticket)
	}
	return ticket, err
}

func (s *Service) putLogs(ctx context.Context, _ string, logs lambdaapi.Logs) (rpc.None, error) {
	ticket, err := s.openLogTicket(logs.Ticket)
	if err != nil {
		return rpc.None{}, fmt.Errorf("open a log ticket: %w", err)
	}
	err = s.writeAsRole(ctx, ticket, logs)
	if clientError(err) != nil || errors.Is(err, stsapi.ErrNotTrusted) {
		s.host.Log.Debug("function logs dropped", "function", ticket.ARN, "error", err)
		return rpc.None{}, nil
	}
	return rpc.None{}, err
}

// writeAsRole checks the role for each batch, because policies are often attached after the function has started.
func (s *Service) writeAsRole(ctx context.Context, ticket logTicket, logs lambdaapi.Logs) error {
	permit, err := s.host.Client(aws.Identity{
		Service:     lambdaapi.ServicePrincipal,
		SourceARN:   ticket.ARN,
		Role:        ticket.Role,
		SessionName: ticket.Function,
	}).Permit(ctx)
	if err != nil {
		return err
	}
	check := func(action, stream string) error {
		arn := logsapi.StreamARN(s.host.Region, ticket.Account, ticket.Group, stream)
		keys := aws.Keys{"lambda:SourceFunctionArn": {ticket.ARN}}
		return permit(ctx, aws.Permission{Action: action, Resource: arn, Conditions: keys}, aws.ResourcePolicy{})
	}
	for _, action := range []string{"logs:CreateLogStream", "logs:PutLogEvents"} {
		if err := check(action, logs.Stream); err != nil {
			return err
		}
	}
	denied := check("logs:CreateLogGroup", "")
	if denied != nil && clientError(denied) == nil {
		return denied
	}
	batch := logsapi.Batch{
		Target: logsapi.Target{
			Account:     ticket.Account,
			Group:       ticket.Group,
			Stream:      logs.Stream,
			CreateGroup: denied == nil,
		},
		ID: batchID(logs.Lines),
	}
	for _, line := range logs.Lines {
		batch.Events = append(batch.Events, logsapi.Event{Time: line.Time.UnixMilli(), Message: line.Text})
	}
	return s.deps.Logs.Write(ctx, batch)
}

// batchID is the same for a retry, which is therefore not stored twice.
func batchID(lines []lambdaapi.LogLine) string {
	hash := sha256.New()
	for _, line := range lines {
		fmt.Fprintf(hash, "%d %d %s", line.Time.UnixNano(), len(line.Text), line.Text)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:12])
}
