package clusterdns

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/seats"
)

const (
	maxAliases     = 8
	maxForwards    = 512
	maxConnections = 256
	maxDatagram    = 1232
	forwardTimeout = 4 * time.Second
	// rebuildPause gathers the changes of a rollout.
	rebuildPause = 100 * time.Millisecond
)

// Server answers while Serve runs, from what Follow has read.
type Server struct {
	upstream string
	forwards *semaphore.Weighted
	zone     atomic.Pointer[zone]
}

// New makes a Server that passes foreign names to the resolver at an address.
func New(upstream string) *Server {
	s := &Server{upstream: upstream, forwards: semaphore.NewWeighted(maxForwards)}
	s.zone.Store(&zone{})
	return s
}

// Follow keeps the names up to date until ctx ends.
func (s *Server) Follow(ctx context.Context, client *kube.Client, region string) error {
	s.zone.Store(&zone{region: region, names: s.zone.Load().names})
	services := kube.NewMirror[kube.Service](client, kube.Path("v1", "", "services"))
	endpoints := kube.NewMirror[kube.EndpointSlice](client, kube.Path("discovery.k8s.io/v1", "", "endpointslices"))
	wake, woken := reconciler.NewWake()
	var mirrors sync.WaitGroup
	defer mirrors.Wait()
	mirrors.Go(func() { _ = services.Run(ctx, wake) }) // both end only with ctx
	mirrors.Go(func() { _ = endpoints.Run(ctx, wake) })
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-woken:
		}
		allServices, err1 := services.All()
		allEndpoints, err2 := endpoints.All()
		if err1 == nil && err2 == nil {
			s.zone.Store(newZone(region, allServices, allEndpoints))
		}
		time.Sleep(rebuildPause)
	}
}

// Serve answers by UDP and TCP at an address until ctx ends.
func (s *Server) Serve(ctx context.Context, address string) error {
	udp, err := net.ListenPacket("udp4", address)
	if err != nil {
		return err
	}
	defer udp.Close()
	tcp, err := net.Listen("tcp4", address)
	if err != nil {
		return err
	}
	group, serving := errgroup.WithContext(ctx)
	context.AfterFunc(serving, func() { _, _ = udp.Close(), tcp.Close() })
	group.Go((&dns.Server{PacketConn: udp, Handler: s}).ActivateAndServe)
	group.Go((&dns.Server{Listener: seats.NewRoom(maxConnections).Listener(tcp), Handler: s}).ActivateAndServe)
	if err := group.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

// ServeDNS implements dns.Handler.
func (s *Server) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	reply, size := s.answer(query), dns.MinMsgSize
	if option := query.IsEdns0(); option != nil {
		size = int(min(option.UDPSize(), maxDatagram))
		reply.SetEdns0(maxDatagram, false)
	}
	if w.LocalAddr().Network() == "tcp" {
		size = dns.MaxMsgSize
	}
	reply.Truncate(size)
	_ = w.WriteMsg(reply) // the client asks again
}

func (s *Server) answer(query *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	if len(query.Question) != 1 {
		return reply.SetRcode(query, dns.RcodeFormatError)
	}
	reply.RecursionAvailable = true
	z, name, kind := s.zone.Load(), dns.CanonicalName(query.Question[0].Name), query.Question[0].Qtype
	for range maxAliases {
		records, exists := z.find(name)
		inCluster := dns.IsSubDomain(domain, name)
		if !exists && !inCluster {
			s.forward(reply, name, kind)
			return reply
		}
		if !exists && z.names == nil {
			break
		}
		reply.Authoritative = true
		if alias := ofKind(records, dns.TypeCNAME); len(alias) > 0 && kind != dns.TypeCNAME {
			reply.Answer, name = append(reply.Answer, alias[0]), alias[0].(*dns.CNAME).Target
			continue
		}
		records = ofKind(records, kind)
		if reply.Answer = append(reply.Answer, records...); len(records) == 0 && inCluster {
			reply.Ns = []dns.RR{soa()}
		}
		if !exists {
			reply.Rcode = dns.RcodeNameError
		}
		return reply
	}
	return new(dns.Msg).SetRcode(query, dns.RcodeServerFailure)
}

// ofKind shuffles, because most clients of a headless Service take the first address.
func ofKind(records []dns.RR, kind uint16) (out []dns.RR) {
	for _, record := range records {
		if record.Header().Rrtype == kind || kind == dns.TypeANY {
			out = append(out, record)
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// forward completes a reply with the upstream resolver's.
func (s *Server) forward(reply *dns.Msg, name string, kind uint16) {
	reply.Rcode = dns.RcodeServerFailure
	if !s.forwards.TryAcquire(1) {
		return
	}
	defer s.forwards.Release(1)
	query := new(dns.Msg).SetQuestion(name, kind).SetEdns0(maxDatagram, false)
	for _, network := range []string{"udp", "tcp"} {
		got, _, err := (&dns.Client{Net: network, Timeout: forwardTimeout}).Exchange(query, s.upstream)
		if err != nil {
			return
		}
		if !got.Truncated {
			reply.Rcode, reply.Answer, reply.Ns = got.Rcode, append(reply.Answer, got.Answer...), got.Ns
			return
		}
	}
}
