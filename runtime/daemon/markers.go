package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/acm"
	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/appscaling"
	"github.com/mulgadc/spinifex/domains/cloudmap"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ecr"
	"github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/logs"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/secretsmanager"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/markers"
	"github.com/mulgadc/spinifex/foundation/telemetry"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// retireMarkers retires delete markers while this daemon holds the lease. A bucket keeps its markers unless it is
// listed under Retire: ADR 0022 says what to check before adding one.
func (p *process) retireMarkers(ctx context.Context) error {
	recorder, err := telemetry.NewMarkerRecorder(p.tel.Meter("foundation/state/markers"))
	if err != nil {
		return err
	}
	return markers.Run(ctx, markers.Options{
		Retire: []*kvstore.Bucket{
			// Read through package records, which hides moves.
			p.bucket(acm.Bucket), p.bucket(appscaling.Bucket), p.bucket(cloudmap.Bucket), p.bucket(ec2api.Bucket),
			p.bucket(ecs.Bucket), p.bucket(eks.Bucket), p.bucket(elbv2.Bucket), p.bucket(machinesapi.Bucket),
			p.bucket(ochre.Bucket), p.bucket(rds.Bucket), p.bucket(secretsmanager.Bucket), p.bucket(ssm.Bucket),
			// B-trees, to which a moved page is a page that must be read again.
			p.bucket(ecr.Bucket), p.bucket(logs.Bucket), p.bucket(index.Bucket),
			// Revisions are only the conditions of writes, and followers treat a repeated entry as no change.
			p.bucket(dnsapi.ZonesBucket), p.bucket(iam.Bucket), p.bucket(objects.Bucket), p.bucket(route53.Bucket),
			p.bucket(s3.Bucket), p.bucket(quota.LimitsBucket), p.bucket(quota.UsageBucket),
		},
		Keep: []*kvstore.Bucket{
			p.sync,                          // a revision is a generation, and a marker refuses a late create
			p.bucket(networkapi.Bucket),     // vpcd takes a record that has gone without a marker for lost
			p.bucket(messaging.NodesBucket), // few keys; revisions identify the object store's layout
			p.bucket(dnsapi.ServersBucket),  // few keys; each write is a sign of life
		},
		Lease:    p.locks.lease(markers.LeaseKey),
		Enabled:  func() bool { return p.formats.Enabled(formats.RetireMarkers) },
		Recorder: recorder,
		Log:      p.log,
		Observe:  p.loopRec.Pass,
	})
}
