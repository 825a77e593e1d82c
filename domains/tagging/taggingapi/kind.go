package taggingapi

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// Kind is one kind of resource that has tags. Its functions are not to be called in a list that was made with a
// nil Service.
type Kind struct {
	// Type is AWS's name of the resource type, as a ResourceTypeFilter has it, such as "route53:hostedzone": the
	// service of its ARNs and the beginning of their resource.
	Type string
	// Bare is true of a kind whose ARNs have a name without the type, as those of S3's buckets.
	Bare bool
	// Tag and Untag are the service's own actions for that, such as "route53:ChangeTagsForResource": who tags a
	// resource by the Tagging API must be allowed them as well.
	Tag, Untag string
	// List returns the account's resources of the kind, in any order. Those without tags may be left out.
	List func(ctx context.Context, account string) ([]Resource, error)
	// Get is List for some ARNs, which may be of other kinds. It is optional, and saves listing all resources.
	Get func(ctx context.Context, account string, arns []string) ([]Resource, error)
	// Change adds tags to a resource, in place of those of the same key, and removes others. An *aws.Error says
	// what the service has against it. It takes no ARN but the resource's own, such as one with another region or
	// partition: policies were asked about what the caller has written.
	Change func(ctx context.Context, call *aws.Call, arn string, add map[string]string, remove []string) error
}

// Resource is a resource with its tags by key.
type Resource struct {
	ARN  string
	Tags map[string]string
}

var (
	typePattern   = regexp.MustCompile(`^[a-z0-9-]+:[A-Za-z0-9-]+$`)
	actionPattern = regexp.MustCompile(`^[a-z0-9-]+:[A-Za-z]+$`)
)

// Validate says what is wrong with a Kind.
func (k Kind) Validate() error {
	switch {
	case !typePattern.MatchString(k.Type):
		return fmt.Errorf("taggable type %q: expected <service>:<type>", k.Type)
	case !actionPattern.MatchString(k.Tag) || !actionPattern.MatchString(k.Untag):
		return fmt.Errorf("taggable type %s: Tag %q and Untag %q must be actions", k.Type, k.Tag, k.Untag)
	case k.List == nil || k.Change == nil:
		return fmt.Errorf("taggable type %s: List and Change are required", k.Type)
	}
	return nil
}

// Has says whether a resource is of this kind, by its ARN.
func (k Kind) Has(arn aws.ARN) bool {
	service, typ, _ := strings.Cut(k.Type, ":")
	if k.Bare {
		return arn.Service == service && !strings.ContainsAny(arn.Resource, "/:")
	}
	// The resources of API Gateway are paths, such as /apis/ID.
	rest, ok := strings.CutPrefix(strings.TrimPrefix(arn.Resource, "/"), typ)
	return ok && arn.Service == service && len(rest) > 1 && (rest[0] == '/' || rest[0] == ':')
}
