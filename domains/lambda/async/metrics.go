package async

import "github.com/mulgadc/spinifex/foundation/metrics/periodic"

// AWS's metrics of asynchronous invocations.
const (
	metricReceived            = "AsyncEventsReceived"
	metricAge                 = "AsyncEventAge"
	metricDropped             = "AsyncEventsDropped"
	metricDeadLetterErrors    = "DeadLetterErrors"
	metricDestinationFailures = "DestinationDeliveryFailures"
)

func (s *Service) count(f invoked, name string) { s.report(f, name, periodic.Count, 1) }

// report adds a sample for the account, for the function, and for the name that was invoked.
func (s *Service) report(f invoked, name, unit string, value float64) {
	series := periodic.Series{Account: f.Account, Namespace: "AWS/Lambda", Name: name, Unit: unit}
	s.tally.Add(s.host.Metrics, series, value)
	series.Dimensions[0] = periodic.Dimension{Name: "FunctionName", Value: f.Function}
	s.tally.Add(s.host.Metrics, series, value)
	series.Dimensions[1] = periodic.Dimension{Name: "Resource", Value: f.Function}
	if f.Qualifier != "" {
		series.Dimensions[1].Value += ":" + f.Qualifier
	}
	s.tally.Add(s.host.Metrics, series, value)
}
