package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/idlememory"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

// operationsDrain is how long calls in progress may take to finish when the daemon stops.
const operationsDrain = 10 * time.Second

// waitTurn holds back the standby node of a throwaway cloud.
func (p *process) waitTurn(ctx context.Context) error {
	if p.opts.MayServe == nil {
		return nil
	}
	select {
	case <-p.opts.MayServe:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// startServing starts the loops and then the endpoints. They stop in reverse order: the endpoints' DNS records, the
// gateway (whose last calls still need the daemon), the DNS server, the operations, and the loops.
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
	if p.domains.finishTasks != nil && !p.cfg.IsDev() { // tasks need the gateway, the operations and the loops
		p.onStop("finish the workflows' tasks", 15*time.Second, p.domains.finishTasks)
	}
	p.followKeys(ctx)
	p.announceEndpoints(ctx)
	return p.waitAgent(ctx)
}

func (p *process) startLoops(ctx context.Context) {
	g := newGroup(ctx, p.log, p.loopRec.Restarted)
	p.onStop("stop the loops", 30*time.Second, func(ctx context.Context) error {
		err := g.stop(ctx)
		p.loopsStuck = err != nil
		return err
	})
	for _, l := range p.domains.loops {
		l.Run = p.pause.Guard(l)
		if l.Campaigns() {
			l.Run = p.drain.Guard(p.cloudTime.Guard(cloudtime.Tolerance, l.Run))
		}
		g.run(l.Name, p.deferral.guard(l))
	}
	if p.writesAudit() {
		g.run("audit backlog", p.audit.Run)
		g.run("audit gaps", p.auditGaps.Run)
	}
	if p.embedded != nil {
		g.run("cluster audit", func(ctx context.Context) error { return p.clusterEvents.Run(ctx, p.audit) })
	}
	if p.embedded != nil && !p.disks.standalone {
		g.run("disk probe", p.embedded.ProbeDisk)
		g.run("disk stalls", p.watchStalls)
	}
	if p.runs(node.RoleDaemon) {
		g.run("other roles", p.serveRoles)
		g.run("disks", p.watchDisks)
		g.run("disk guard", func(ctx context.Context) error { return p.disks.rations.Serve(ctx, p.conn) })
		g.run("key transfers", p.keyMember().Serve)
		g.run("format upgrade", p.formatUpgrader().Run)
	}
	g.run("formats", p.formats.Run)
	g.run("pause", p.pause.Run)
	if p.compat != nil {
		g.run("kept behaviors", p.followOrigin)
	}
	memorylimit.Apply()
	g.run("idle memory", idlememory.Run)
	if p.member.state.Clustered() && p.member.server != nil {
		g.run("cluster", p.runClusterReconciler)
		g.run("cluster leave", p.serveLeaveRequests)
	}
	if p.obsolete != nil {
		g.run("obsolete buckets", p.obsolete.watch)
	}
	g.run("leader watch", p.leaders.Run)
	if len(p.locks.leases) > 0 || p.runs(node.RoleAgent) {
		g.run("drain", p.drain.Run)
	}
	p.startWitnesses(g)
	lockStatus := &lockadmin.LockReporter{
		Process:     p.name,
		Incarnation: p.data.Incarnation(),
		Leases:      p.locks.leases,
		OnDemand:    p.locks.onDemand(),
		Sync:        p.sync,
		SyncAlways:  p.embedded != nil,
		Balancer:    p.startBalancer(g),
		Leaders:     p.leaders,
		Drained:     p.drain.IsDrained,
		ClockFault:  p.clockFault,
		Refused:     p.refused,
	}
	g.run("cluster status", p.serveClusterStatus)
	g.run("connection", func(ctx context.Context) error { return p.conn.KeepAnswered(ctx, jetStreamTimeout) })
	g.run("sync connection", func(ctx context.Context) error { return p.syncConn.KeepAnswered(ctx, jetStreamTimeout) })
	g.run("locks status", func(ctx context.Context) error { return lockStatus.Run(ctx, p.conn) })
	g.run("locks transfer", func(ctx context.Context) error {
		return lockadmin.ServeTransfers(ctx, p.conn, slices.Concat(p.locks.leases, p.locks.onDemand()), p.log)
	})
}

// startOperations serves the daemon's operations and waits until they can be called.
func (p *process) startOperations(ctx context.Context) error {
	if len(p.domains.operations) == 0 {
		return nil
	}
	verifier := messaging.NewVerifier(messaging.NewKeyDirectory(p.domains.nodes))
	opts := messaging.ServiceOptions{
		Version:      strings.TrimPrefix(p.opts.Version, "v"),
		Node:         p.cfg.Node.Name,
		Here:         &p.here,
		OnlyHere:     p.cfg.IsDev(),
		DrainTimeout: operationsDrain,
		Log:          p.log,
	}
	// Validate the table now: inside the loop, an invalid one would fail on every restart.
	if _, err := messaging.NewService(p.conn.Raw(), p.domains.operations, verifier, opts); err != nil {
		return err
	}
	g := p.newGroup(ctx, "drain the operations", operationsDrain+5*time.Second)
	g.run("operations", p.cloudTime.Guard(cloudtime.RequestTolerance, func(ctx context.Context) error {
		service, err := messaging.NewService(p.conn.Raw(), p.domains.operations, verifier, opts)
		if err != nil {
			return err
		}
		return service.Run(ctx)
	}))
	var wait time.Duration
	return p.settle(ctx, "operations are not served yet", func(ctx context.Context) error {
		if !p.here.Serving() {
			return errors.New("the endpoints have not been added")
		}
		if opts.OnlyHere {
			return nil
		}
		wait += pollInterval // a busy host may need longer to respond
		return p.checkOperationsServed(ctx, wait)
	})
}

// checkOperationsServed checks that NATS service discovery lists this node's endpoint of a service. Once p.here is
// serving, the request follows all subscriptions on their connection, so the others are then served too.
func (p *process) checkOperationsServed(ctx context.Context, wait time.Duration) error {
	last := p.domains.operations[len(p.domains.operations)-1]
	responses, err := p.conn.Survey(ctx, "$SRV.INFO.aws-"+last.Service, nil, wait)
	if err != nil {
		return err
	}
	subject := strconv.Quote(messaging.LocalSubject(last.Service, "*", p.cfg.Node.Name))
	for _, response := range responses {
		if bytes.Contains(response.Data, []byte(subject)) {
			return nil
		}
	}
	return fmt.Errorf("this daemon does not serve %s", last.Service)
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

// startGateway opens the gateway's port, serves it, and writes the configuration files for AWS clients.
func (p *process) startGateway(ctx context.Context) error {
	gateway := p.domains.gateway
	if gateway == nil {
		return nil
	}
	if err := gateway.Listen(ctx); err != nil {
		return err // already names awsgw.listen
	}
	p.newGroup(ctx, "drain the gateway", gatewayDrain+5*time.Second).run("gateway", gateway.Run)
	p.keys.clientCA = p.domains.apiCA.Certificate()
	client, err := awsgw.WriteClientConfig(p.data.Path("aws"), awsgw.ClientCredentials{
		AccessKeyID:     p.administrator.AccessKeyID,
		SecretAccessKey: p.administrator.Secret,
		Region:          p.cfg.AWS.Region,
		Endpoint:        gateway.Endpoint(),
		CA:              p.keys.clientCA,

		RegionInProfileOnly: p.mayKeep(ctx, compat.ProfileRegion),
	})
	if err != nil {
		return err
	}
	p.info.Client = client
	return p.settle(ctx, "the gateway is not responding yet", p.checkGatewayHealth)
}

func (p *process) checkGatewayHealth(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.domains.gateway.Endpoint()+"/health", nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: p.domains.apiCA.Client()}
	resp, err := (&http.Client{Transport: transport}).Do(req)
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

// announceEndpoints adds this process's gateway and DNS server to the cloud's DNS names.
func (p *process) announceEndpoints(ctx context.Context) {
	var listeners dns.Listeners
	if p.domains.gateway != nil {
		listeners.Gateways = listenAddrs(p.cfg.AWSGW.Listen)
		listeners.HTTPS = p.httpsAddrs(ctx)
	}
	if p.domains.dnsServer != nil {
		listeners.Servers = listenAddrs(p.cfg.DNS.Listen)
	}
	if len(listeners.Gateways)+len(listeners.HTTPS)+len(listeners.Servers) == 0 {
		return
	}
	_, role, _ := strings.Cut(p.name, "/")
	g := p.newGroup(ctx, "remove the endpoints from DNS", 5*time.Second)
	g.run("dns.announce", p.cloudTime.Guard(cloudtime.RequestTolerance, func(ctx context.Context) error {
		return dns.Announce(ctx, p.domains.dnsServers, dnsapi.LiveKey(p.cfg.Node.Name, role), listeners, p.log)
	}))
}
