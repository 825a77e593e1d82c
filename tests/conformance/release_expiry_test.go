package conformance

import (
	"testing"
	"time"

	"github.com/mulgadc/spinifex/domains/dynamodb/streamapi"
	"github.com/mulgadc/spinifex/tests/fixture"
)

// deadlines are the members of recorded responses that say when the cloud will change on its own.
type deadlines struct {
	VpcPeeringConnections []struct {
		ID             string `json:"VpcPeeringConnectionId"`
		ExpirationTime time.Time
	}
	SecretList []struct{ NextRotationDate time.Time }
	Events     []struct {
		ID        string `json:"EventId"`
		EventTime time.Time
	}
	Commands []struct {
		ID                string `json:"CommandId"`
		RequestedDateTime time.Time
	}
	StreamDescription struct{ CreationRequestDateTime time.Time }
}

// commandRetention is how long Run Command lists a command.
const commandRetention = 30 * 24 * time.Hour

// hasPassed reports whether a deadline has passed, or may pass during the test.
func hasPassed(deadline time.Time) bool {
	return !deadline.IsZero() && time.Until(deadline) < time.Hour
}

// allowExpiry allows the differences that the time since the recording causes. Each is compared until its deadline.
func allowExpiry(t *testing.T, comparison *fixture.Comparison, reads []fixture.Read) {
	exempt := func(service, operation, member, reason string) {
		exemption := fixture.Exemption{Service: service, Operation: operation, Member: member, Reason: reason}
		comparison.Exemptions = append(comparison.Exemptions, exemption)
	}
	for _, read := range reads {
		switch read.Operation {
		case "DescribeVpcPeeringConnections", "ListSecrets", "LookupEvents", "ListCommands", "DescribeStream":
		default:
			continue
		}
		recorded := convert[deadlines](t, read.Output)
		for _, peering := range recorded.VpcPeeringConnections {
			if hasPassed(peering.ExpirationTime) {
				comparison.Expired = append(comparison.Expired, peering.ID)
				exempt("resourcegroupstaggingapi", "GetTagValues", "TagValues", "an expired peering has no tags")
			}
		}
		for _, secret := range recorded.SecretList {
			if !hasPassed(secret.NextRotationDate) {
				continue
			}
			for _, member := range []string{"LastChangedDate", "NextRotationDate"} {
				exempt("secretsmanager", "DescribeSecret", member, "a rotation has begun")
				exempt("secretsmanager", "ListSecrets", "SecretList."+member, "a rotation has begun")
			}
		}
		for _, command := range recorded.Commands {
			if hasPassed(command.RequestedDateTime.Add(commandRetention)) {
				comparison.Expired = append(comparison.Expired, command.ID)
			}
		}
		created := recorded.StreamDescription.CreationRequestDateTime
		if !created.IsZero() && hasPassed(created.Add(streamapi.Retention)) {
			const start = "StreamDescription.Shards.SequenceNumberRange.StartingSequenceNumber"
			exempt("dynamodbstreams", "DescribeStream", start, "the records have expired")
		}
		for _, event := range recorded.Events {
			if time.Since(event.EventTime) >= auditRetention {
				comparison.Expired = append(comparison.Expired, event.ID)
			}
		}
	}
}
