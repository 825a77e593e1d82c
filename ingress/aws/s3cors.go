package awsingress

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

const corsVary = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"

// crossOrigin adds the CORS headers that a bucket has for a request, so that a browser may read its answer or error.
func (p *Pipeline) crossOrigin(ctx context.Context, x *exchange) error {
	origin := x.r.Header.Get("Origin")
	if origin == "" || x.s3.bucket == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.opts.CallTimeout)
	defer cancel()
	// A bucket that cannot be read is reported by a later stage.
	allowed, _ := p.opts.S3.CORS(ctx, x.s3.bucket, origin, x.r.Method, nil)
	maps.Copy(x.w.Header(), allowed)
	x.w.Header().Set("Vary", corsVary)
	return nil
}

// preflight answers OPTIONS, which is never signed.
func (p *Pipeline) preflight(ctx context.Context, x *exchange) error {
	origin, method := x.r.Header.Get("Origin"), x.r.Header.Get("Access-Control-Request-Method")
	if origin == "" {
		return aws.Errorf("BadRequest", "Insufficient information. Origin request header needed.")
	}
	method = cmp.Or(method, http.MethodOptions)
	ctx, cancel := context.WithTimeout(ctx, p.opts.CallTimeout)
	defer cancel()
	asked := strings.ToLower(strings.Join(x.r.Header.Values("Access-Control-Request-Headers"), ","))
	allowed, err := p.opts.S3.CORS(ctx, x.s3.bucket, origin, method, strings.Fields(strings.ReplaceAll(asked, ",", " ")))
	if e, ok := errors.AsType[*aws.Error](err); ok && e.Code == api.CodeNoSuchBucket {
		return corsForbidden("Bucket not found", method)
	}
	if err != nil {
		return err
	}
	if allowed == nil {
		return corsForbidden("This CORS request is not allowed: no rule of the bucket has its origin, method and "+
			"headers.", method)
	}
	maps.Copy(x.w.Header(), allowed)
	x.w.Header().Set("Vary", corsVary)
	x.w.WriteHeader(http.StatusOK)
	return nil
}

func corsForbidden(reason, method string) error {
	return newS3Error(http.StatusForbidden, "AccessForbidden", "CORSResponse: "+reason,
		map[string]string{"Method": method, "ResourceType": "BUCKET"})
}
