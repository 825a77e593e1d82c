package apigateway

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/apigateway/apigatewayapi"
	"github.com/mulgadc/spinifex/domains/apigateway/proxy"
	"github.com/mulgadc/spinifex/domains/apigateway/vpclink"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	rest "github.com/mulgadc/spinifex/foundation/aws/api/apigateway"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/oidc"
)

const (
	signingName      = "apigateway"
	servicePrincipal = "apigateway.amazonaws.com"
)

// Module describes the service to every process.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "apigateway",
		Operations: slices.Concat(s.operations(), s.restOperations()),
		Taggable:   s.taggable(),
		Calls: []rpc.Declaration{
			keyPairCall(), endpointsCall(), serviceCall(), usageCall(), precedenceCall(), apigatewayapi.ExistsCall(),
		},
		Rights: map[rpc.Role]func(*rpc.Rights){
			rpc.Gateway: func(r *rpc.Rights) {
				r.AllowRead(Bucket)
				r.AllowOpenStreams(vpclink.RelayAddress("*", r.Node))
			},
			rpc.Agent: func(r *rpc.Rights) { r.AllowServeStreams(vpclink.AgentAddress(r.Node)) },
		},
		RetireMarkers: []string{Bucket},
	}.WithResources(quotas()...)
}

// UseCertificates supplies the certificates of custom domains. Call it in a daemon, before Domain.
func (s *Service) UseCertificates(certificates acmapi.Certificates) { s.certificates = certificates }

// UseNetworks supplies what VPC links need. Call it in a daemon, before its loops run.
func (s *Service) UseNetworks(networks Networks) { s.networks = &networks }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: slices.Concat(s.operations(), s.restOperations(), []aws.Operation{
			aws.NewResolveOperation(signingName, s.resolveResource),
			aws.NewResolveOperation(rest.Service, s.resolveResource),
		}),
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored(signingName, s.records, findIgnored)},
		TagSources: []resource.TagSource{{Records: s.records, Find: s.findTags}},
		Taggable:   s.taggable(),
		Account:    accountapi.Part{Name: signingName, Remove: accountapi.Records(s.host.Bucket(Bucket))},
		Health: []domainapi.HealthCheck{
			{Name: "apigateway.domains", Find: s.findUnservedDomains},
			{Name: "apigateway.vpclinks", Find: s.findBrokenLinks},
		},
		Garbage: []machinesapi.Collector{{Name: "apigateway.interfaces", Find: s.findStrayInterfaces}},
		Loops: []domainapi.Loop{
			{Name: "apigateway.records", Run: s.followRecords},
			domainapi.Serve("apigateway.certificates", s.host.RPC, keyPairCall(), s.serveKeyPair),
			domainapi.Serve("apigateway.endpoints", s.host.RPC, endpointsCall(), s.serveEndpoints),
			domainapi.Serve("apigateway.exists", s.host.RPC, apigatewayapi.ExistsCall(), s.serveExists),
			domainapi.Serve("apigateway.servicecalls", s.host.RPC, serviceCall(), s.serveServiceCall),
			domainapi.Serve("apigateway.usage", s.host.RPC, usageCall(), s.serveUsage),
			domainapi.Serve("apigateway.precedence", s.host.RPC, precedenceCall(), s.servePrecedence),
			{Name: "apigateway.relay", Run: s.relayLinks},
		},
	}
}

// HostedInDaemon is Hosted for a daemon without a gateway, which serves only the requests of its own services.
func (s *Service) HostedInDaemon() hosted.Service {
	s.meterSuffix = "/daemon"
	return s.Hosted()
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	accessLogs := logsapi.NewBuffer(logsapi.RemoteWriter{RPC: s.host.RPC}, s.host.Log)
	s.dataPlane = proxy.New(proxy.Options{
		Organization: s.host.Organization,
		Region:       s.host.Region,
		Resolve:      s.resolveTarget,
		Invoke:       s.invoke,
		CallService:  s.callService,
		Forward:      s.forward,
		FindKey:      s.keyOfRequest,
		CountUsage:   s.countUsage,
		Transport:    s.host.Outbound.ForwardingTransport(),
		Links:        s.newLinkTransport().RoundTrip,
		Tokens:       oidc.New(oidc.Options{Guard: s.host.Outbound}),
		AccessLog:    accessLogs.Add,
		Metrics:      s.host.Metrics,
	})
	return hosted.Service{
		Operations: s.restOperations(),
		BodyLimits: map[string]int64{signingName: maxImportBytes},
		Sites: []hosted.Site{{
			Label:       hosted.ExecuteAPILabel,
			Service:     proxy.SigningName,
			Certificate: s.domainCertificate,
			Serve:       s.dataPlane.Serve,
		}},
		Loops: map[string]func(context.Context) error{
			"apigateway.routes":     s.followRoutes,
			"apigateway.accesslogs": accessLogs.Run,
			"apigateway.meter":      s.reportUsage,
		},
	}
}
