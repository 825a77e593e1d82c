package operator

import (
	"context"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

type (
	// ZoneImport is the input of ImportZone.
	ZoneImport = route53.Import
	// ImportedZone is the result of ImportZone.
	ImportedZone = route53.Imported
)

// ImportZone adds the records of a zone file to a hosted zone.
func ImportZone(ctx context.Context, cfg *config.Config, conn *messaging.Conn, in ZoneImport) (*ImportedZone, error) {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	return route53.New(route53.Deps{
		Bucket:      kvstore.Open(conn.JetStream(), route53.Bucket, kvstore.WithSize(size)),
		Servers:     kvstore.Open(conn.JetStream(), dnsapi.ServersBucket, kvstore.WithSize(size)),
		NameServers: dns.NameServerNames(cfg.DNS.BaseDomain),
	}).Import(ctx, in)
}
