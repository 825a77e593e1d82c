package all

import (
	"github.com/mulgadc/spinifex/domains/acm"
	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/appscaling"
	"github.com/mulgadc/spinifex/domains/cloudmap"
	"github.com/mulgadc/spinifex/domains/cloudtrail"
	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ecr"
	"github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/logs"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/secretsmanager"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/domains/sts"
	"github.com/mulgadc/spinifex/domains/tagging"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// domains are those of nil services, which are their metadata: nothing in them must be called.
func domains() domainapi.Domains {
	services := domainapi.Domains{
		(*acm.Service)(nil).Domain(),
		(*appscaling.Service)(nil).Domain(),
		(*cloudmap.Service)(nil).Domain(),
		(*cloudtrail.Service)(nil).Domain(),
		(*dns.Service)(nil).Domain(),
		(*ec2.Service)(nil).Domain(),
		(*ecs.Service)(nil).Domain(),
		(*ecr.Service)(nil).Domain(),
		(*eks.Service)(nil).Domain(),
		(*elbv2.Service)(nil).Domain(),
		(*iam.Service)(nil).Domain(nil),
		(*logs.Service)(nil).Domain(),
		(*machines.Service)(nil).Domain(),
		(*ochre.Service)(nil).Domain(),
		(*quota.Service)(nil).Domain(),
		(*rds.Service)(nil).Domain(),
		(*route53.Service)(nil).Domain(),
		(*s3.Service)(nil).Domain(),
		(*secretsmanager.Service)(nil).Domain(),
		(*ssm.Service)(nil).Domain(),
		(*sts.Service)(nil).Domain(),
	}
	return append(services, tagging.New(tagging.Deps{Kinds: services.Taggable()}).Domain())
}

// Operations returns the metadata of every operation that this release serves.
func Operations() []aws.Operation { return domains().Operations() }

// Taggable returns the kinds of resources that have tags.
func Taggable() []taggingapi.Kind { return domains().Taggable() }

// Quotas returns everything that an account may have so much of.
func Quotas() []quotaapi.Kind { return domains().Quotas() }

// Leases returns the keys that elect the leaders among the daemons.
func Leases() []string { return domains().Leases() }
