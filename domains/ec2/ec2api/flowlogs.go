package ec2api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// FlowLogGroup names no group of CloudWatch Logs: its logs stay on the hosts of the interfaces, and need no role.
const FlowLogGroup = "/spinifex/flow-logs"

// FlowInterval is how often records are written, in seconds: AWS's hosts do so every minute, too, whatever longer
// interval was asked for.
const FlowInterval = 60

// DefaultFlowFormat is AWS's, of version 2.
const DefaultFlowFormat = "${version} ${account-id} ${interface-id} ${srcaddr} ${dstaddr} ${srcport} ${dstport} " +
	"${protocol} ${packets} ${bytes} ${start} ${end} ${action} ${log-status}"

// flowFields are the fields that can be told, with the version that brought them.
func flowFields() map[string]int {
	fields := map[string]int{"vpc-id": 3, "subnet-id": 3, "instance-id": 3, "type": 3, "region": 4, "flow-direction": 5}
	for field := range strings.FieldsSeq(DefaultFlowFormat) {
		fields[strings.Trim(field, "${}")] = 2
	}
	return fields
}

var flowFormat = regexp.MustCompile(`^\$\{[a-z0-9-]+\}( \$\{[a-z0-9-]+\})*$`)

// FlowFields returns the fields of a flow log's format in their order, and its version: that of its newest field.
func FlowFields(format string) (fields []string, version int, err error) {
	if !flowFormat.MatchString(format) {
		return nil, 0, fmt.Errorf("expected fields such as ${srcaddr}, separated by one space")
	}
	known := flowFields()
	version = 2
	for field := range strings.FieldsSeq(format) {
		field = strings.Trim(field, "${}")
		if known[field] == 0 {
			return nil, 0, fmt.Errorf("the field %s is unknown or not supported by this cloud", field)
		}
		if slices.Contains(fields, field) { // this bounds the records, too
			return nil, 0, fmt.Errorf("the field %s appears twice", field)
		}
		version = max(version, known[field])
		fields = append(fields, field)
	}
	return fields, version, nil
}

// FlowLogToS3 is the DestinationType of a flow log that goes to a bucket.
const FlowLogToS3 = "s3"

// FlowFile is a file of a flow log on its way from a host to the log's bucket or group.
type FlowFile struct {
	Account string `json:"account"`
	Log     string `json:"log"`
	// End is the Unix time of its last records.
	End int64 `json:"end"`
	// Gzip has a header line and the records, and fits into a NATS message. For a log group each record
	// follows the ID of its interface and a space.
	Gzip []byte `json:"gzip"`
}

// Group returns the name of the log's log group, "" for a log that goes to a bucket.
func (l *FlowLog) Group() (name string) {
	if l.DestinationType != FlowLogToS3 {
		_, name, _ = strings.Cut(l.Destination, ":log-group:")
	}
	return name
}

// ToCloudWatch reports whether the log is delivered to CloudWatch Logs.
func (l *FlowLog) ToCloudWatch() bool { return l.Group() != "" && l.Group() != FlowLogGroup }
