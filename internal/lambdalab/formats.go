package lambdalab

import (
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go/service/sqs"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

// AwaitFormats waits until a new cloud of several processes has enabled its storage formats, before which it creates
// no functions. A cloud of one process enables them as it starts.
func (l *Lab) AwaitFormats() {
	l.T.Helper()
	// Each process reads the formats once a second, and no call tells what a particular one has read.
	const spread = 3 * time.Second
	queues := sqs.New(l.Node.Session())
	refused := time.Now()
	machinelab.Await(l.T, func() (bool, string) {
		_, err := queues.CreateQueue(&sqs.CreateQueueInput{QueueName: new("lambdalab-probe")})
		if err != nil {
			refused = time.Now()
		}
		return time.Since(refused) > spread, fmt.Sprint(err)
	})
}
