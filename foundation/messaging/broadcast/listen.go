package broadcast

import (
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/mulgadc/spinifex/foundation/messaging"
)

// Listen calls receive for each message on subject, which may have wildcards, until stop is called. The calls come
// from one goroutine.
func Listen(conn *messaging.Conn, subject string, receive func(subject string, data []byte)) (stop func(), err error) {
	subscription, err := conn.Raw().Subscribe(subject, func(m *nats.Msg) { receive(m.Subject, m.Data) })
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	return func() { _ = subscription.Unsubscribe() }, nil // fails only if the connection is closed
}
