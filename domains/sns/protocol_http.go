package sns

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/outbound"
)

const (
	httpTimeout    = 15 * time.Second
	maxEndpointURL = 2048
	hiddenPassword = "****"
	// maxDiscardedBytes is how much of a response is read so that its connection can be used again.
	maxDiscardedBytes = 16 << 10
)

func newHTTPClient(guard outbound.Guard) *http.Client {
	return &http.Client{
		Transport: guard.Transport(nil),
		Timeout:   httpTimeout,
		// Only the URL that has confirmed the subscription may receive its messages.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (s *Service) acceptURL(_ *topic, sub *subscription) (string, error) {
	endpoint, err := url.Parse(sub.Endpoint)
	if err != nil || endpoint.Scheme != sub.Protocol || endpoint.Hostname() == "" {
		return "", invalid("Endpoint must match the specified protocol, and start with %s://", sub.Protocol)
	}
	if len(sub.Endpoint) > maxEndpointURL {
		return "", invalid("Endpoint Reason: a URL can have at most %d bytes", maxEndpointURL)
	}
	if endpoint.User == nil {
		return "", nil
	}
	if sub.Protocol != protocolHTTPS {
		return "", invalid("Endpoint Reason: a URL with a user name and password must use https")
	}
	password, ok := endpoint.User.Password()
	if !ok {
		return "", nil
	}
	user := url.User(endpoint.User.Username()).String()
	endpoint.User = nil
	sub.Endpoint = strings.Replace(endpoint.String(), "://", "://"+user+":"+hiddenPassword+"@", 1)
	sub.SealedPassword, err = s.host.Sealer.Seal([]byte(password), sub.passwordContext())
	return "", err
}

// passwordContext does not have the ID, so that a repeated Subscribe can seal a password for the existing subscription.
func (sub *subscription) passwordContext() string {
	return "sns endpoint " + sub.TopicID + " " + sub.Subscriber + " " + sub.Endpoint
}

func (s *Service) sendHTTP(ctx context.Context, m *message, sub *subscription) error {
	request, err := s.newRequest(ctx, m, sub)
	if err != nil {
		return err
	}
	response, err := s.http.Do(request)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		// The wrapper quotes the URL, whose query often has a secret.
		return endpointFailure(errors.Is(err, outbound.ErrDenied), "%v", wrapped.Err)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxDiscardedBytes) // the status alone decides
	status := response.StatusCode
	if status >= http.StatusOK && status < http.StatusMultipleChoices {
		return nil
	}
	temporary := status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
	return endpointFailure(!temporary, "the endpoint responded with status %d", status)
}

func (s *Service) newRequest(ctx context.Context, m *message, sub *subscription) (*http.Request, error) {
	body, err := s.bodyFor(ctx, m, sub)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, sub.Endpoint, strings.NewReader(body))
	if err != nil {
		return nil, endpointFailure(true, "the endpoint is not a valid URL")
	}
	if sub.SealedPassword != "" {
		password, err := s.host.Sealer.Open(sub.SealedPassword, sub.passwordContext())
		if err != nil {
			return nil, err
		}
		request.SetBasicAuth(request.URL.User.Username(), string(password))
		request.URL.User = nil
	}
	request.Header.Set("User-Agent", "Amazon Simple Notification Service Agent")
	request.Header.Set("Content-Type", cmp.Or(effectivePolicy(m.topic, sub).Request.ContentType, defaultContentType))
	// AWS sends these names in lower case, and some receivers compare them exactly.
	set := func(name, value string) { request.Header["x-amz-sns-"+name] = []string{value} }
	set("message-type", m.Type)
	set("message-id", m.MessageID)
	set("topic-arn", m.topic.ARN)
	if m.Type != typeSubscriptionConfirmation {
		set("subscription-arn", sub.arn())
	}
	if m.rawFor(sub) {
		set("rawdelivery", "true")
	}
	return request, nil
}
