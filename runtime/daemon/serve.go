package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

const (
	// operationsDrain is how long the calls under way have when the daemon stops.
	operationsDrain = 10 * time.Second
	// settleWait bounds the wait for each thing that normally takes a moment; the process is ready
	// without it all the same.
	settleWait = 10 * time.Second
	// answerWait is how long JetStream may take to answer before the server counts as cut off; three in a row do.
	answerWait = 2 * time.Second
	// settlePoll is how often it is looked for.
	settlePoll = 50 * time.Millisecond
)

// startServing starts the loops and then the endpoints, so that they stop the other way round: the names of
// the endpoints, the gateway, which still needs the daemon for its last calls, the DNS server, the operations, the loops.
func (p *process) startServing(ctx context.Context) error {
	p.startLoops(ctx)
	if err := p.startOperations(ctx); err != nil {
		return err
	}
	if err := p.startDNS(ctx); err != nil {
		return err
	}
	if err := p.startGateway(ctx); err != nil {
		return err
	}
	p.startAnnouncing(ctx)
	return p.waitAgent(ctx)
}

func (p *process) startLoops(ctx context.Context) {
	g := newGroup(ctx, p.log, p.loopRec.Restarted)
	p.onStop("stop the loops", 30*time.Second, func(ctx context.Context) error {
		err := g.stop(ctx)
		p.stuck = err != nil
		return err
	})
	for _, l := range p.domains.loops {
		if p.locks.has(l.Name) {
			l.Run = p.drain.guard(l.Run)
		}
		g.run(l.Name, l.Run)
	}
	g.run("audit backlog", p.audit.Run)
	if p.embedded != nil {
		g.run("cluster audit", p.recordRefusals)
	}
	if p.runs(node.RoleDaemon) {
		g.run("operators' events", p.sendKeptEvents)
		g.run("other roles", p.serveRoles)
		g.run("disks", p.watchDisks)
		g.run(markers.LeaseKey, p.drain.guard(p.retireMarkers))
		g.run("format upgrade", p.runFormatUpgrade)
	}
	g.run("formats", p.formats.Run)
	if p.member.state.Clustered() && p.member.port != nil {
		g.run("cluster", p.tendCluster)
		g.run("cluster leave", p.answerLeaving)
	}
	if p.obsolete != nil {
		g.run("obsolete buckets", p.obsolete.watch)
	}
	g.run("leader watch", p.leaders.Run)
	if len(p.locks.leases) > 0 || p.runs(node.RoleAgent) {
		g.run("drain", p.drain.run)
	}
	p.witness(g)
	answers := &operator.LockAnswers{
		Process: p.name, Incarnation: p.data.Incarnation(), Leases: p.locks.leases,
		Sync: p.sync, SyncAlways: p.embedded != nil, Leaders: p.leaders, Drained: p.drain.isDrained, Refused: p.refused,
	}
	g.run("cluster status", p.tellCluster)
	g.run("connection", func(ctx context.Context) error { return p.conn.KeepAnswered(ctx, answerWait) })
	g.run("connection of the locks", func(ctx context.Context) error { return p.syncConn.KeepAnswered(ctx, answerWait) })
	g.run("locks status", func(ctx context.Context) error { return answers.Run(ctx, p.conn) })
	g.run("locks transfer", func(ctx context.Context) error {
		return operator.AnswerTransfers(ctx, p.conn, p.locks.leases, p.log)
	})
}

// startOperations serves the daemon's operations and waits until they can be called.
func (p *process) startOperations(ctx context.Context) error {
	if len(p.domains.operations) == 0 {
		return nil
	}
	verifier := messaging.NewVerifier(messaging.NewKeyDirectory(p.domains.nodes))
	opts := messaging.ServiceOptions{
		Version: strings.TrimPrefix(p.opts.Version, "v"), Node: p.cfg.Node.Name, Here: &p.here, DrainTimeout: operationsDrain, Log: p.log,
	}
	if _, err := messaging.NewService(p.conn.Raw(), p.domains.operations, verifier, opts); err != nil {
		return err // a table that is wrong would fail at each restart
	}
	g := p.newGroup(ctx, "drain the operations", operationsDrain+5*time.Second)
	g.run("operations", func(ctx context.Context) error {
		service, err := messaging.NewService(p.conn.Raw(), p.domains.operations, verifier, opts)
		if err != nil {
			return err
		}
		return service.Run(ctx)
	})
	return p.settle(ctx, "operations are not served yet", p.operationsServed)
}

// operationsServed asks NATS's service discovery for each AWS service.
func (p *process) operationsServed(ctx context.Context) error {
	var names []string
	for _, op := range p.domains.operations {
		names = append(names, op.Service)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		answers, err := p.conn.Survey(ctx, "$SRV.PING.aws-"+name, nil, settlePoll)
		if err != nil {
			return err
		}
		if len(answers) == 0 {
			return fmt.Errorf("nobody serves %s", name)
		}
	}
	return nil
}

func (p *process) startDNS(ctx context.Context) error {
	if p.domains.dnsServer == nil {
		return nil
	}
	g := p.newGroup(ctx, "stop the DNS server", 10*time.Second)
	if err := g.start(ctx, "dns server", p.domains.dnsListens, p.domains.dnsServer.Run); err != nil {
		return fmt.Errorf("start the DNS server: %w", err)
	}
	return p.settle(ctx, "the DNS server has not read its zones yet", func(context.Context) error {
		return p.domains.dnsServer.Loaded()
	})
}

// startGateway opens the port, serves, and writes the files for AWS clients.
func (p *process) startGateway(ctx context.Context) error {
	if p.domains.gateway == nil {
		return nil
	}
	if err := p.domains.gateway.Listen(ctx); err != nil {
		return err // names awsgw.listen
	}
	g := p.newGroup(ctx, "drain the gateway", gatewayDrain+5*time.Second)
	g.run("gateway", p.domains.gateway.Run)
	var err error
	p.info.Client, err = awsgw.WriteClientConfig(p.data.Path("aws"), awsgw.ClientCredentials{
		AccessKeyID: p.administrator.AccessKeyID, SecretAccessKey: p.administrator.Secret,
		Region: p.cfg.AWS.Region, Endpoint: p.domains.gateway.Endpoint(), CA: p.domains.apiCA.Certificate(),
	})
	if err != nil {
		return err
	}
	return p.settle(ctx, "the gateway does not answer yet", p.gatewayAnswers)
}

// startAnnouncing has the cloud's names lead to this process's gateway and DNS server.
func (p *process) startAnnouncing(ctx context.Context) {
	var at dns.Listeners
	if p.domains.gateway != nil {
		at.Gateways = listenAddrs(p.cfg.AWSGW.Listen)
		at.HTTPS = p.httpsAddrs(ctx)
	}
	if p.domains.dnsServer != nil {
		at.Servers = listenAddrs(p.cfg.DNS.Listen)
	}
	if len(at.Gateways)+len(at.HTTPS)+len(at.Servers) == 0 {
		return
	}
	_, role, _ := strings.Cut(p.name, "/")
	g := p.newGroup(ctx, "take the endpoints out of the cloud's names", 5*time.Second)
	g.run("dns.announce", func(ctx context.Context) error {
		return dns.Announce(ctx, p.domains.dnsServers, dnsapi.LiveKey(p.cfg.Node.Name, role), at, p.log)
	})
}

// gatewayAnswers asks the gateway whether it is well.
func (p *process) gatewayAnswers(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.domains.gateway.Endpoint()+"/health", nil)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: p.domains.apiCA.Client()}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	if err := resp.Body.Close(); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// waitElections waits until each of this process's leases has a holder, here or elsewhere: what a
// person asks for as soon as the process is ready is then carried out at once.
func (p *process) waitElections(ctx context.Context) error {
	if p.drain.isDrained() {
		return nil // whoever leads elsewhere, it will not be this one
	}
	for _, lease := range p.locks.leases {
		if err := p.settle(ctx, "an election has no winner yet", func(ctx context.Context) error {
			_, _, err := p.sync.Load(ctx, lease.Key())
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// waitCopies waits until every node that runs has a whole copy of what it is to have, so that any of them may stop as
// soon as this one is ready. It serves all the while.
func (p *process) waitCopies(ctx context.Context) error {
	if p.embedded == nil || !p.member.state.Clustered() {
		return nil
	}
	return p.settle(ctx, "the nodes are still copying the cluster's state", func(ctx context.Context) error {
		status, err := operator.LookAtCluster(ctx, p.cfg, p.conn)
		if err != nil {
			return err
		}
		return status.Copying()
	})
}

// settle waits until look succeeds, for settleWait at most; then it warns and the start goes on. Its only
// error is the cause of ctx.
func (p *process) settle(ctx context.Context, msg string, look func(context.Context) error) error {
	waiting, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	for {
		err := look(waiting)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last fault: %w", context.Cause(ctx), err)
		case <-waiting.Done():
			p.log.Warn(msg, "waited_ms", settleWait.Milliseconds(), "error", err)
			return nil
		case <-time.After(settlePoll):
		}
	}
}

// retry calls try until it succeeds, fails for another reason than a store that is away, or ctx ends.
func (p *process) retry(ctx context.Context, msg string, try func(context.Context) error) error {
	for said := false; ; said = true {
		err := try(ctx)
		if err == nil || !errors.Is(err, kvsync.ErrUnavailable) {
			return err
		}
		if !said {
			p.log.Warn(msg, "error", err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last fault: %w", context.Cause(ctx), err)
		case <-time.After(time.Second):
		}
	}
}
