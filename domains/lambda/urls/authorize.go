package urls

import (
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

const deniedMessage = "Forbidden. The caller needs the permissions lambda:InvokeFunctionUrl and " +
	"lambda:InvokeFunction. With the auth type NONE, the function's resource policy must grant both to everyone."

// authorize authenticates the request by the URL's auth type, and checks both permissions that AWS requires.
func (q *request) authorize(body []byte) (*aws.Call, error) {
	call, err := q.authenticate(body)
	if err != nil {
		return nil, err
	}
	ctx, facts := q.r.Context(), q.url.Facts
	keys := map[string][]string{
		"lambda:FunctionArn":           {facts.ARN},
		"lambda:FunctionUrlAuthType":   {q.url.AuthType},
		"lambda:InvokedViaFunctionUrl": {"true"},
	}
	maps.Copy(keys, facts.Conditions)
	for name, value := range facts.Tags {
		key := strings.ToLower("aws:ResourceTag/" + name) // tags may differ in case only
		keys[key] = append(keys[key], value)
	}
	for _, action := range []string{"lambda:InvokeFunctionUrl", "lambda:InvokeFunction"} {
		err = q.Gate.Permit(ctx, aws.Permission{Action: action, Resource: facts.ARN, Conditions: keys}, facts.Policy)
		if err != nil {
			break
		}
	}
	q.Gate.Audit(ctx, hosted.Event{Action: api.OpInvoke, Resources: []string{facts.ARN}, Data: true}, err)
	if hasStatus(err, http.StatusForbidden) {
		return nil, forbidden(deniedMessage) // the denial's own message would reveal the function's ARN
	}
	return call, err
}

func (q *request) authenticate(body []byte) (*aws.Call, error) {
	if q.url.AuthType == api.FunctionUrlAuthTypeNONE {
		return q.Gate.Anonymous(q.url.Name.Account)
	}
	if !sigv4.Signed(q.r) {
		return nil, forbidden("Forbidden")
	}
	call, err := q.Gate.Signed(q.r.Context(), body)
	if refused, ok := errors.AsType[*aws.Error](err); ok && refused.Status == http.StatusUnauthorized {
		return nil, &aws.Error{Code: refused.Code, Status: http.StatusForbidden, Message: refused.Message}
	}
	return call, err
}

func hasStatus(err error, status int) bool {
	refused, ok := errors.AsType[*aws.Error](err)
	return ok && refused.Status == status
}

func accessKeyOf(r *http.Request) string {
	scope, _ := sigv4.ScopeOf(r) // the signature has been verified
	return scope.AccessKeyID
}
