package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/console"
	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	consoleingress "github.com/mulgadc/spinifex/ingress/console"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	// consoleSubject is where all daemons answer the console's questions; with a dot and a node, that node's alone.
	consoleSubject = "spinifex.console"
	consoleTimeout = 20 * time.Second
)

type consoleAnswer[T any] struct {
	Value T `json:"value"`
	// Refusal is for the user, Failure for the log.
	Refusal string `json:"refusal,omitzero"`
	Failure string `json:"failure,omitzero"`
}

func (p *process) consoleInGateway(host domainapi.Host) hosted.Service {
	server := consoleingress.New(consoleingress.Options{
		Files: console.NewFiles(all.Operations), Sealer: host.Sealer, Region: host.Region, Log: host.Log,
		SignIn: iam.New(iam.Deps{Records: p.bucket(iam.Bucket), Sealer: host.Sealer}).SignIn,
		Ask:    p.askForConsole, Audit: p.audit.Append,
	})
	return hosted.Service{Mounts: []hosted.Mount{server.Mount()}}
}

func (p *process) askForConsole(ctx context.Context, q consoleingress.Question) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, consoleTimeout)
	defer cancel()
	question, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	own, cancelOwn := context.WithTimeout(ctx, consoleTimeout/2)
	defer cancelOwn()
	reply, err := p.conn.Raw().RequestWithContext(own, consoleSubject+"."+p.cfg.Node.Name, question)
	if err != nil { // this node may have no daemon
		reply, err = p.conn.Raw().RequestWithContext(ctx, consoleSubject, question)
	}
	if err != nil {
		return nil, err
	}
	var answer consoleAnswer[json.RawMessage]
	switch err = json.Unmarshal(reply.Data, &answer); {
	case answer.Refusal != "":
		return nil, invalidQuestion(answer.Refusal)
	case answer.Failure != "":
		return nil, errors.New(answer.Failure)
	}
	return answer.Value, err
}

func invalidQuestion(why string) error { return aws.Errorf("ValidationError", "%s", why) }

// consoleViews answer the console's questions in a daemon.
type consoleViews struct {
	*process
	fleet     *machines.Service
	balancers *elbv2.Service
	databases *rds.Service
	trail     *auditlog.Log
}

func (p *process) consoleInDaemon(fleet *machines.Service, balancers *elbv2.Service, databases *rds.Service) (d domainapi.Domain) {
	views := consoleViews{p, fleet, balancers, databases, auditlog.New(p.conn.JetStream(), p.size)}
	listen := func(name, subject string) domainapi.Loop {
		return domainapi.Loop{Name: name, Run: func(ctx context.Context) error {
			return p.conn.AnswerParallel(ctx, subject, parallelRequests, views.answer)
		}}
	}
	d.Loops = []domainapi.Loop{listen("console.any", consoleSubject), listen("console.own", consoleSubject+"."+p.cfg.Node.Name)}
	return d
}

func (v consoleViews) answer(ctx context.Context, question []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, consoleTimeout)
	defer cancel()
	var q consoleingress.Question
	var answer consoleAnswer[any]
	err := json.Unmarshal(question, &q)
	if err != nil {
		return nil, err
	}
	switch q.Action {
	case consoleingress.DescribeCluster:
		answer.Value, err = v.describeCluster(ctx)
	case consoleingress.GetLastChange:
		answer.Value, err = v.lastChange(ctx, q.Account)
	case consoleingress.GetUsage:
		answer.Value, err = v.usage(ctx, q.Account, q.Resource)
	case consoleingress.RevokeSession:
		identities := iam.New(iam.Deps{Records: v.bucket(iam.Bucket)})
		err = identities.RevokeConsoleSession(ctx, q.Account, q.UserID, q.Session)
	case consoleingress.TraceNetwork:
		answer.Value, err = v.trace(ctx, path.Base(q.Resource), q)
	default:
		err = fmt.Errorf("unknown action %q", q.Action)
	}
	if refused, ok := errors.AsType[*aws.Error](err); ok {
		answer.Refusal = refused.Message
	} else if err != nil {
		answer.Failure = err.Error()
	}
	return json.Marshal(answer)
}

func (v consoleViews) describeCluster(ctx context.Context) (any, error) {
	status, err := operator.LookAtCluster(ctx, v.cfg, v.conn)
	if err != nil {
		return nil, err
	}
	view := map[string]any{"summary": status.Summary, "nodes": status.Nodes}
	if view["findings"], err = status.Diagnose(ctx, v.cfg, v.conn); err != nil || status.Fault != "" {
		return view, err
	}
	if view["leases"], err = operator.NewLockBook(v.conn).List(ctx); err != nil {
		return nil, err
	}
	view["now"] = time.Now()
	view["load"], err = v.fleet.Nodes(ctx)
	return view, err
}

func (v consoleViews) lastChange(ctx context.Context, account string) (string, error) {
	last, err := v.trail.Last(ctx, account)
	if last.ReadOnly { // the page's own reads must not make it read again
		return "", err
	}
	return last.ID, err
}

// trace follows a packet as far as the account's own resources: the rules of others are not its to see.
func (v consoleViews) trace(ctx context.Context, id string, q consoleingress.Question) (any, error) {
	packet, err := NewPacket(q.To, q.Protocol, q.Port)
	if err != nil {
		return nil, invalidQuestion(err.Error())
	}
	owned := map[string]bool{}
	for entry, err := range v.bucket(ec2api.Bucket).List(ctx, q.Account+".") {
		if err != nil {
			return nil, err
		}
		owned[entry.Key[strings.LastIndexByte(entry.Key, '.')+1:]] = true
	}
	if !owned[id] {
		return nil, invalidQuestion("There is no network interface " + id + ".")
	}
	trace, err := NewNetworkBook(v.conn, v.log).Trace(ctx, id, packet)
	if i := slices.IndexFunc(trace.Hops, func(h netdriver.Hop) bool { return !owned[h.At] }); i >= 0 {
		rest := netdriver.Hop{At: "outside", Allows: trace.Reaches, Why: "the rest of the path is outside this account"}
		trace.Hops = append(trace.Hops[:i], rest)
	}
	return trace, err
}
