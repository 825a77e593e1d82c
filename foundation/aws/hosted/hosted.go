package hosted

import (
	"context"
	"net/http"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// Service is what runs of a service in the gateway.
type Service struct {
	// Operations may be all of the service's: the gateway takes those with InGateway.
	Operations []aws.Operation
	Mounts     []Mount
	Sites      []Site
	// BodyLimits raise the most bytes that the body of an operation may have, by signing name.
	BodyLimits map[string]int64
	// Loops run as long as the gateway, by name.
	Loops map[string]func(ctx context.Context) error
}

// Mount is an HTTP handler below a path. Requests that are signed for another service, or whose host names a bucket,
// never reach it.
type Mount struct {
	// Prefix begins the paths, such as "/v2/".
	Prefix string
	// Service is the signing name, for policies, VPC endpoints, logs and metrics.
	Service string
	// OwnsHost claims Host headers that would otherwise name a bucket, such as those below localhost; nil claims none.
	OwnsHost func(host string) bool
	// Serve answers a request, errors included. w is an http.Flusher and an http.Hijacker.
	Serve func(w http.ResponseWriter, r *http.Request, gate Gate)
}

// Gate gives one request of a Mount the stages of the pipeline. Its errors are *aws.Error with a Status: 401 for bad
// credentials, 403 for a denial, 429 for too many requests, 5xx. It is not safe for concurrent use.
//
// Signed, Secret and Resume authenticate the request. They also apply the lockout of addresses, the VPC endpoint and
// the account's rate limit, and call Hold.
type Gate interface {
	// Signed verifies the request's SigV4 signature.
	Signed(ctx context.Context, body []byte) (*aws.Call, error)
	// Secret verifies a key that the client has sent together with its secret.
	Secret(ctx context.Context, key Key, secret string) (*aws.Call, error)
	// Resume acts as a key that the service has taken from KeyOf and sealed into a token of its own. It fails once the
	// key is deactivated or its session has ended. The key must never come from the client unsealed.
	Resume(ctx context.Context, key Key) (*aws.Call, error)
	// Hold counts the request among the account's transfers. From then on it may last as long as it makes progress, and
	// its connection is not closed to make room. It is for handlers that authenticate by themselves.
	Hold(account string) error
	// Permit evaluates the policies for the authenticated caller; it is an aws.Permit.
	Permit(ctx context.Context, need aws.Permission, on aws.ResourcePolicy) error
	// Name sets the request's action in logs and metrics, and for the rate limit if it comes before authentication. It
	// must be a constant.
	Name(action string)
	// Audit keeps an event of the authenticated caller in the audit log; failed is nil for a success.
	Audit(ctx context.Context, e Event, failed error)
}

// Event is what a Mount has done.
type Event struct {
	// Action is the name of an operation, such as "PutImage".
	Action    string
	Resources []string
	ReadOnly  bool
	// Data marks an event that is kept only if the audit log is configured for data events.
	Data bool
}

// Key names an access key, without its secret.
type Key struct {
	ID           string `json:"id"`
	SessionToken string `json:"session_token,omitzero"`
}

// Caller is what an operation in the gateway knows of its request besides the aws.Call.
type Caller struct {
	Key Key
	// URL is the scheme and host under which the client has reached the gateway.
	URL string
	// Header is that of the answer, for headers that the API model lacks.
	Header http.Header
}

type callerKey struct{}

// WithCaller returns the context for an operation's handler.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the Caller of an operation with InGateway, other than S3's, and the zero value elsewhere.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// KeyOf returns the key that signed the call.
func KeyOf(ctx context.Context) Key { return CallerOf(ctx).Key }

// Events is the output of an operation that answers an event stream. The operation needs InGateway and Transfers.
type Events struct {
	// Output points to the operation's output without the stream; nil has no other members.
	Output any
	// Run is called exactly once, so it may release what the handler has acquired. send takes the name of a member of the
	// stream and a pointer to its type. An error ends the stream with an exception event.
	Run func(ctx context.Context, send func(name string, event any) error) error
}
