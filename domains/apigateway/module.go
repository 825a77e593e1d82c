package apigateway

import (
	"context"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/apigateway/proxy"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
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
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Calls:      []rpc.Declaration{keyPairCall()},
		Rights: map[rpc.Role]func(*rpc.Rights){
			rpc.Gateway: func(r *rpc.Rights) { r.AllowRead(Bucket) },
		},
		RetireMarkers: []string{Bucket},
	}.WithResources(quotas()...)
}

// UseCertificates supplies the certificates of custom domains. Call it in a daemon, before Domain.
func (s *Service) UseCertificates(certificates acmapi.Certificates) { s.certificates = certificates }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: append(s.operations(), aws.NewResolveOperation(signingName, s.resolveResource)),
		Taggable:   s.taggable(),
		Account:    accountapi.Part{Name: signingName, Remove: accountapi.Records(s.host.Bucket(Bucket))},
		Health:     []domainapi.HealthCheck{{Name: "apigateway.domains", Find: s.findUnservedDomains}},
		Loops: []domainapi.Loop{
			{Name: "apigateway.records", Run: s.followRecords},
			domainapi.Serve("apigateway.certificates", s.host.RPC, keyPairCall(), s.serveKeyPair),
		},
	}
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	accessLogs := logsapi.NewBuffer(logsapi.RemoteWriter{RPC: s.host.RPC}, s.host.Log)
	dataPlane := proxy.New(proxy.Options{
		Region:    s.host.Region,
		Resolve:   s.resolveTarget,
		Invoke:    s.invoke,
		Transport: s.host.Outbound.Transport(nil),
		Tokens:    oidc.New(oidc.Options{Guard: s.host.Outbound}),
		AccessLog: accessLogs.Add,
		Metrics:   s.host.Metrics,
	})
	return hosted.Service{
		Sites: []hosted.Site{{
			Label:       hosted.ExecuteAPILabel,
			Service:     proxy.SigningName,
			Certificate: s.domainCertificate,
			Serve:       dataPlane.Serve,
		}},
		Loops: map[string]func(context.Context) error{
			"apigateway.routes":     s.followRecords,
			"apigateway.accesslogs": accessLogs.Run,
		},
	}
}
