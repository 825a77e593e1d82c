package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/cloudtrail"
	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ecr"
	"github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/logs"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/secretsmanager"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/domains/sts"
	"github.com/mulgadc/spinifex/domains/tagging"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/throttle"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
	dnsserver "github.com/mulgadc/spinifex/runtime/roles/dns"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// gatewayDrain is how long the requests under way have when the gateway stops.
const gatewayDrain = 10 * time.Second

// domains is what the domains and roles of a process come to: what is to be served and run.
type domains struct {
	// Shared by several of them.
	nodes      *kvstore.Bucket // messaging.NodesBucket
	directory  *iam.Directory
	dnsServers *kvstore.Bucket // dnsapi.ServersBucket
	zones      *dns.ZoneStore
	fleet      *dns.Fleet // the gateways and DNS servers that live
	s3         *s3.Service
	ochre      *ochre.Service
	logs       *logs.Service
	ecr        *ecr.Service
	issuerKeys func(context.Context, string) ([]byte, error)

	operations []aws.Operation // that the daemon carries out
	loops      []domainapi.Loop
	agent      *agent.Agent
	dnsServer  *dnsserver.Server
	dnsListens chan struct{} // closed once the DNS server listens
	dnsAddr    atomic.Value  // of string: where it listens; not set by a process without one
	gateway    *awsgw.Gateway
	apiCA      *pki.CA // that the gateway's clients trust
}

// constructDomains builds what the roles need. Opening a bucket is for its first use.
func (p *process) constructDomains(ctx context.Context) error {
	d := &domains{
		nodes: p.bucket(messaging.NodesBucket), dnsServers: p.bucket(dnsapi.ServersBucket), zones: dns.NewZoneStore(p.bucket(dnsapi.ZonesBucket)),
	}
	p.domains = d
	if p.runs(node.RoleDaemon) || p.runs(node.RoleDNS) {
		d.fleet = dns.NewFleet(d.dnsServers, p.log)
		d.loops = []domainapi.Loop{{Name: "dns.fleet", Run: d.fleet.Run}}
	}
	p.drain = newDrainWatch(d.nodes, p.cfg.Node.Name, p.log)
	if err := p.makeDisks(); err != nil {
		return err
	}
	var garbage []machinesapi.Collector
	var checks []domainapi.HealthCheck
	for _, r := range []struct {
		role node.Role
		wire func(context.Context) (domainapi.Domains, error)
	}{
		{node.RoleDaemon, p.wireServices}, {node.RoleVPCD, p.wireNetwork}, {node.RoleAgent, p.wireAgent},
		{node.RoleDNS, p.wireDNSServer}, {node.RoleAWSGW, p.wireGateway},
	} {
		if !p.runs(r.role) {
			continue
		}
		wired, err := r.wire(ctx)
		if err != nil {
			return err
		}
		d.operations = append(d.operations, p.disks.guard(inDaemon(wired.Operations()))...)
		d.loops = append(d.loops, wired.Loops()...)
		garbage = append(garbage, wired.Garbage()...)
		checks = append(checks, wired.HealthChecks()...)
	}
	d.loops = append(d.loops, p.answerSweeps(garbage))
	return p.wireHealth(checks)
}

// wireServices wires the services that the daemon carries out. What an account has of each is made in their order, and
// taken down the other way round: a service comes after those that it needs.
func (p *process) wireServices(ctx context.Context) (domainapi.Domains, error) {
	sealer, err := p.loadSealer()
	if err != nil {
		return nil, err
	}
	host := domainapi.Host{
		Bucket: p.bucket, Lease: p.locks.lease, Sealer: sealer, Region: p.cfg.AWS.Region, BaseDomain: p.cfg.DNS.BaseDomain,
		Log: p.log, Observe: p.loopRec.Pass, Blobs: p.blobs(),
		Principals: iam.New(iam.Deps{Records: p.bucket(iam.Bucket), Sealer: sealer}),
	}
	quotas, err := quota.New(quota.Deps{
		Node: p.cfg.Node.Name, Kinds: all.Quotas(), Open: p.bucket, Limits: p.cfg.Quota.Limits, Sealer: sealer, Log: p.log,
		Enforce: p.cfg.Quota.Mode == config.QuotaEnforce,
	})
	if err != nil {
		return nil, err
	}
	fleet, err := p.newMachines(host)
	if err != nil {
		return nil, err
	}
	identities, err := p.newIAM(ctx, host)
	if err != nil {
		return nil, err
	}
	sessions := sts.New(sts.Deps{Identities: identities, Sealer: sealer, Tokens: p.webTokens()})
	ec2Service, tickets := p.newEC2(host, fleet, identities, sessions), sessionapi.NewTickets(p.cfg.Node.Name)
	secrets, parameters := secretsmanager.New(host), p.newSSM(host, fleet, ec2Service, tickets)
	balancers, certificates, err := p.newELB(host, fleet, ec2Service, quotas)
	if err != nil {
		return nil, err
	}
	services := domainapi.Domains{
		quotas.Domain(),
		fleet.Domain(),
		secrets.Domain(),
		parameters.Domain(),
		certificates.Domain(),
		p.relayStreams(fleet, tickets), p.guardAgentWrites(fleet),
		p.newS3(host).Domain(),
		p.logsDomain(host),
		p.newECR(host).Domain(),
		ec2Service.Domain(),
		p.flowDelivery(ec2Service),
		p.instanceCredentials(ec2Service),
		balancers.Domain(),
		fleet.StorageSweep(ec2Service),
	}
	registries := &lateRegistries{}
	containers := p.newECS(ecs.Deps{
		Images: p.newECR(host), Logs: p.newLogs(host),
		Registries: registries, Tickets: tickets,
		Host: host, Machines: fleet, Networks: ec2Service, Sessions: sessions, Secrets: secrets, Parameters: parameters,
		TargetGroups: balancers,
	}, identities, services)
	services = append(services, p.ecsDomain(containers), p.taskCredentials(containers.TaskCredentials), p.sessionTickets(tickets))
	databases, err := p.newRDS(rds.Deps{Host: host, Machines: fleet, Storage: fleet, Networks: ec2Service, Secrets: secrets})
	clusters, eksErr := p.newEKS(eks.Deps{Host: host, Machines: fleet, Storage: fleet, Networks: ec2Service, Stacks: balancers,
		Sessions: sessions, Principals: identities, Admit: withinQuotas(quotas)})
	if err := errors.Join(err, eksErr); err != nil {
		return nil, err
	}
	services = append(services, databases.Domain(), clusters.Domain(), p.eksUplink(clusters))
	services = append(services, p.ochreInDaemon(host, identities, sessions, services))
	platform, err := p.newDNS(host, services.Names())
	if err != nil {
		return nil, err
	}
	hosted, err := p.newRoute53(host, platform, ec2Service, balancers)
	if err != nil {
		return nil, err
	}
	services = append(services, p.aroundECS(host, containers, fleet, hosted, registries)...)
	services = append(services, platform.Domain(), p.route53Domain(hosted))
	services = append(services, identities.Domain(iam.NewAccountKeeper(host, services.Accounts())),
		sessions.Domain(),
		cloudtrail.New(cloudtrail.Deps{Look: auditlog.New(p.conn.JetStream(), p.size).Look, Sealer: sealer}).Domain())
	services = append(services, p.consoleInDaemon(fleet, balancers, databases), p.blobSweep(services))
	return append(services, tagging.New(tagging.Deps{Kinds: services.Taggable(), Sealer: sealer}).Domain()), nil
}

// bucket is the one handle that this process has of a bucket for records.
func (p *process) bucket(name string) *kvstore.Bucket {
	p.bucketsMu.Lock()
	defer p.bucketsMu.Unlock()
	if p.buckets[name] == nil {
		p.buckets[name] = p.openBucket(name)
	}
	return p.buckets[name]
}

// refused says which buckets this process refuses for what they have lost, and why.
func (p *process) refused() map[string]string {
	p.bucketsMu.Lock()
	defer p.bucketsMu.Unlock()
	refused := map[string]string{}
	for name, bucket := range p.buckets {
		if why := bucket.Refused(); why != "" {
			refused[name] = why
		}
	}
	return refused
}

func (p *process) openBucket(name string) *kvstore.Bucket {
	js := node.GuardReads(p.conn.JetStream())
	return kvstore.Open(js, name, kvstore.WithSize(p.size), kvstore.WithLogger(p.log), kvstore.WithLocks(p.sync))
}

// newDNS makes the writer of the platform's zones, which have the names of services.
func (p *process) newDNS(host domainapi.Host, names []dnsapi.Source) (*dns.Service, error) {
	var servers []dns.NameServer
	for _, name := range dns.NameServerNames(host.BaseDomain) {
		servers = append(servers, dns.NameServer{Name: name, Addrs: listenAddrs(p.cfg.DNS.Listen)})
	}
	return dns.New(dns.Deps{
		Host: host, Zones: p.domains.zones, NameServers: servers, Fleet: p.domains.fleet,
		Sources: append([]dnsapi.Source{dns.Endpoints{
			Fleet: p.domains.fleet, Base: host.BaseDomain, Region: host.Region, Addrs: listenAddrs(p.cfg.AWSGW.Listen),
			Services: append(serviceNames(), "*.s3"), // buckets, in virtual-host style
			HTTPS:    httpsLabels(),
		}}, names...),
	})
}

// newEC2 makes the API of networks, instances and volumes.
func (p *process) newEC2(host domainapi.Host, fleet *machines.Service, identities *iam.Service,
	sessions *sts.Service) *ec2.Service {
	return ec2.New(ec2.Deps{
		Bucket: p.bucket(ec2api.Bucket), Sealer: host.Sealer, Region: host.Region, Zones: p.cfg.AWS.Zones,
		PublicPool: p.cfg.Network.PublicPool, IPv6Pool: p.cfg.Network.IPv6Pool, Capabilities: vpcd.Capabilities(p.cfg),
		BaseDomain: host.BaseDomain, Services: serviceNames(), Log: host.Log, Buckets: p.newS3(host),
		Machines: fleet, Storage: fleet, Lease: host.Lease(ec2.InstanceLeaseKey), Observe: host.Observe,
		Profiles: identities, Sessions: sessions,
		Logs: p.newLogs(host), Permit: flowLogPermit(host, identities),
	})
}

// newSSM makes Parameter Store and Session Manager.
func (p *process) newSSM(host domainapi.Host, fleet *machines.Service, instances *ec2.Service, tickets *sessionapi.Tickets) *ssm.Service {
	return ssm.New(host).WithPublic(p.eksParameters()).WithSessions(ssm.Sessions{
		Instances: instances.Resources, Machine: fleet.Get, Tickets: tickets, End: p.endSession,
	})
}

// newIAM makes users, groups, roles and policies, and the first account where it is missing.
func (p *process) newIAM(ctx context.Context, host domainapi.Host) (*iam.Service, error) {
	service := iam.New(iam.Deps{Records: p.bucket(iam.Bucket), Sealer: host.Sealer})
	return service, p.retry(ctx, "the administrator cannot be made yet", func(ctx context.Context) error {
		if err := p.initNewCloud(ctx, service); err != nil {
			return err
		}
		first, err := service.EnsureAdministrator(ctx)
		if first.Created {
			p.log.Info("administrator made", "account", first.Account, "access_key_id", first.AccessKeyID)
		}
		return err
	})
}

// loadSealer reads the key that all nodes of the cloud share, or makes it.
func (p *process) loadSealer() (*seal.Sealer, error) {
	sealer, err := seal.LoadOrCreate(p.cfg.Node.SealingKey)
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", p.cfg.Node.SealingKey, err)
	}
	return sealer, nil
}

// dnsListen is where this node's DNS server listens, in this process or another.
func (d *domains) dnsListen(cfg *config.Config) string {
	if addr, ok := d.dnsAddr.Load().(string); ok {
		return addr
	}
	return cfg.DNS.Listen
}

// wireGateway wires the gateway, and reads the administrator whose keys it tells the clients of this
// node. Another cloud's sealing key is found out here.
func (p *process) wireGateway(ctx context.Context) (domainapi.Domains, error) {
	sealer, err := p.loadSealer()
	if err != nil {
		return nil, err
	}
	service := iam.New(iam.Deps{Records: p.bucket(iam.Bucket), Sealer: sealer})
	quotas, err := quota.New(quota.Deps{
		Node: p.cfg.Node.Name, Kinds: all.Quotas(), Open: p.bucket, Lease: p.locks.lease(quota.ReconcileLeaseKey),
		Enforce: p.cfg.Quota.Mode == config.QuotaEnforce, Limits: p.cfg.Quota.Limits, Log: p.log, Observe: p.loopRec.Pass,
	})
	if err != nil {
		return nil, err
	}
	err = p.retry(ctx, "the administrator cannot be read yet", func(ctx context.Context) (err error) {
		p.administrator, err = service.Administrator(ctx)
		if errors.Is(err, kvstore.ErrNotFound) {
			return fmt.Errorf("%w: no daemon has made it: %w", kvsync.ErrUnavailable, err)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if p.domains.apiCA, err = apiCA(sealer); err != nil {
		return nil, err
	}
	directory := p.directory(sealer)
	host := domainapi.Host{
		Bucket: p.bucket, Sealer: sealer, Region: p.cfg.AWS.Region, BaseDomain: p.cfg.DNS.BaseDomain, Log: p.log,
		Observe: p.loopRec.Pass, Blobs: p.blobs(), Principals: service,
	}
	served, err := p.inGateway(host)
	if err != nil {
		return nil, err
	}
	httpsAddress, err := httpsListen(p.cfg)
	if err != nil {
		return nil, err
	}
	p.domains.gateway, err = awsgw.New(awsgw.Options{
		Node: p.cfg.Node.Name, Listen: p.cfg.AWSGW.Listen, CA: p.domains.apiCA, Names: apiNames(p.cfg), EndpointNames: endpointNames(p.cfg), DataDir: p.cfg.Node.DataDir, Region: p.cfg.AWS.Region,
		Conn: p.conn, Here: &p.here, Admit: func(next awsingress.Dispatcher) awsingress.Dispatcher { return quotas.Gate(next) },
		Audit: p.audit.Append, Endpoint: p.endpoint, HTTPS: httpsAddress,
		Nodes: p.domains.nodes, Lookup: directory.SigningKey, Authorize: directory.Authorize, Sees: directory.Ready,
		Operations: served.Operations, Mounts: served.Mounts, BodyLimits: served.BodyLimits,
		S3: p.s3Options(host), AuditData: p.cfg.AWSGW.Audit == config.AuditData,
		Throttle: throttle.Options{
			Account: throttle.Rate{PerSecond: float64(p.cfg.AWSGW.AccountRate)},
			Action:  throttle.Rate{PerSecond: float64(p.cfg.AWSGW.ActionRate)},
		},
		DrainTimeout: gatewayDrain, Meter: p.tel.Meter("ingress/aws"), Log: p.log,
	})
	return domainapi.Domains{{Loops: []domainapi.Loop{
		{Name: quota.ReconcileLeaseKey, Run: quotas.RunReconciler},
	}}, {Loops: loopsOf(served)}}, err
}

// endpoint reads the VPC endpoint that a call came through, nil for one that is gone.
func (p *process) endpoint(ctx context.Context, from awsingress.Origin) (*aws.Endpoint, error) {
	key := records.Key(from.Account, ec2api.KindEndpoint, from.Endpoint)
	entry, err := p.bucket(ec2api.Bucket).Get(ctx, key)
	if errors.Is(err, kvstore.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	record, err := ec2api.Kinds().Decode(key, entry.Value)
	if err != nil {
		return nil, err
	}
	e := record.(*ec2api.Endpoint)
	return &aws.Endpoint{ID: e.ID, VPC: e.VPC, Service: e.Signing(), Policy: e.Policy}, nil
}

// serviceNames are the AWS services that are served, each once.
func serviceNames() []string {
	var names []string
	for _, op := range all.Operations() {
		names = append(names, op.Service)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
