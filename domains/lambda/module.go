package lambda

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const recordsLoop = "lambda.records"

// Module describes the service to every process.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "lambda",
		Operations:    s.operations(),
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: func(r *rpc.Rights) { r.AllowRead(Bucket) }},
		RetireMarkers: []string{Bucket},
	}.WithResources(s.functions().Descriptor(), s.layers().Descriptor())
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	service := hosted.Service{
		Operations: s.uploadOperations(),
		BodyLimits: map[string]int64{lambdaapi.SigningName: maxRequestBytes},
		Mounts:     []hosted.Mount{{Prefix: downloadPath, Service: lambdaapi.SigningName, Serve: s.serveDownload}},
	}
	if !s.inDaemon {
		service.Loops = map[string]func(context.Context) error{recordsLoop: s.records.Run}
	}
	return service
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	domain := domainapi.Domain{
		Account:    accountapi.Part{Name: lambdaapi.SigningName, Remove: accountapi.Records(s.host.Bucket(Bucket))},
		BlobOwners: []objectstore.Owner{s.blobOwner()},
		Health:     []domainapi.HealthCheck{domainapi.CheckAccounts("lambda.functions", s.records, s.findUnserved)},
		Ignored:    []domainapi.IgnoredFinder{domainapi.FindIgnored(lambdaapi.SigningName, s.records, findIgnored)},
		Loops:      []domainapi.Loop{{Name: recordsLoop, Run: s.records.Run}},
	}.WithResources(s.functions().Descriptor())
	// The operations are added afterwards, so that WithResources adds no resolver of its own.
	domain.Operations = append(s.operations(), aws.NewResolveOperation(lambdaapi.SigningName, s.resolve))
	return domain
}
