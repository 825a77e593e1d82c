package ceph

import (
	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// LeaseKey elects the daemon that inspects Ceph and changes what concerns the whole cluster.
	LeaseKey = "ceph.reconcile"
	// RestartLeaseKey is held by the one node that may restart its Ceph daemons.
	RestartLeaseKey = "ceph.restart"
	nodeLoop        = "ceph.node"
)

// Module describes the Ceph domain, which has no AWS API.
func Module() domainapi.Module {
	return domainapi.Module{
		Name:  "ceph",
		Calls: []rpc.Declaration{cephapi.AccessCall()},
		Rights: map[rpc.Role]func(*rpc.Rights){
			rpc.Agent: func(r *rpc.Rights) { r.AllowRead(cephapi.Bucket) }, // the keys in it are sealed
		},
	}
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) (*Service, error) {
	bucket := host.Bucket(cephapi.Bucket)
	s := &Service{
		host:     host,
		lease:    lease,
		deps:     deps,
		bucket:   bucket,
		clusters: kvstore.NewStore[cluster](bucket, recordVersion),
		reports:  kvstore.NewStore[report](bucket, recordVersion),
		disabled: kvstore.NewStore[disabledClusters](bucket, recordVersion),
		faults:   kvstore.NewStore[nodeFault](bucket, recordVersion),
	}
	s.restarter = &restarter{lease: deps.RestartLease, children: deps.Children, log: host.Log, settle: settleTime}
	return s, s.measure(host.Meter("domains/ceph"))
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	at := s.host.RPC
	return domainapi.Domain{
		Health: []domainapi.HealthCheck{{Name: "ceph.cluster", Find: s.findHealthProblems}},
		Drain:  s.reportDrain,
		Loops: []domainapi.Loop{
			{Name: LeaseKey, Lease: s.lease, Run: s.runLeader},
			{Name: nodeLoop, Run: s.runNode},
			domainapi.Serve("ceph.access", at, cephapi.AccessCall(), s.serveAccess),
			domainapi.Serve("ceph.inspect", at, inspectCall(), s.serveInspect),
			domainapi.Serve("ceph.software", at, softwareCall(), s.serveSoftware),
			domainapi.Serve("ceph.add", at, AddCall(), s.serveAdd),
			domainapi.Serve("ceph.remove", at, RemoveCall(), s.serveRemove),
			domainapi.Serve("ceph.disable", at, DisableCall(), s.serveDisable),
			domainapi.Serve("ceph.rotate", at, RotateCall(), s.serveRotate),
			domainapi.Serve("ceph.keywarning", at, KeyWarningCall(), s.serveKeyWarning),
			domainapi.Serve("ceph.forget", at, ForgetCall(), s.serveForget),
			domainapi.Serve("ceph.status", at, StatusCall(), s.serveStatus),
			domainapi.Serve("ceph.leave", at, LeaveCall(), s.serveLeave),
		},
	}
}
