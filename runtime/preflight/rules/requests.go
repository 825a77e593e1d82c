package rules

import (
	"regexp"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// badValue matches a finding of the gateway's validation that the omission of unknown values cannot have caused.
var badValue = regexp.MustCompile(`(?s)at '(\w)(\w*)\S*' failed to satisfy constraint: ` +
	`Member must (satisfy|have length|have value).*`)

type previewer interface {
	PreviewCreate(provider.Properties) (service, operation string, input any)
}

// checkRequest applies the constraints of the service's API model to the known values that a creation sends.
func checkRequest(r *resource) {
	handler, ok := r.handlers[r.Type].(previewer)
	properties := mapping.Object(knownPart(r.Properties))
	if !ok || properties == nil {
		return
	}
	service, operation, input := handler.PreviewCreate(properties)
	if input == nil || r.models[service] == nil {
		return
	}
	model, err := r.models[service]()
	if err != nil {
		r.fail("", "%s", err)
		return
	}
	if err = model.Validate(operation, input); err == nil {
		return
	}
	for finding := range strings.SplitSeq(messageOf(err), "; Value ") {
		if match := badValue.FindStringSubmatch(finding); match != nil {
			r.fail(strings.ToUpper(match[1])+match[2], "%s fails: the value %s", operation, match[0])
		}
	}
}

// knownPart returns a copy without unknown values, or nil. A list is known only if something of each item is.
func knownPart(value any) any {
	switch value := value.(type) {
	case string:
		if !known(value) {
			return nil
		}
	case []any:
		list := make([]any, len(value))
		for i, item := range value {
			if list[i] = knownPart(item); list[i] == nil {
				return nil
			}
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for key, member := range value {
			if part := knownPart(member); part != nil && known(key) {
				object[key] = part
			}
		}
		if len(object) == 0 {
			return nil
		}
		return object
	}
	return value
}

// rejectedValues has, by type and property, the values that AWS's schemas allow and this cloud's services reject.
func rejectedValues() map[string]map[string][]string {
	return map[string]map[string][]string{
		"AWS::AutoScaling::AutoScalingGroup": {
			"AvailabilityZoneImpairmentPolicy.ZonalShiftEnabled": {"true"},
			"CapacityReservationSpecification.CapacityReservationPreference": {
				"capacity-reservations-first", "capacity-reservations-only", "none",
			},
			"DesiredCapacityType": {"memory-mib", "vcpu"},
			"InstanceLifecyclePolicy.RetentionTriggers.TerminateHookAbandon": {"retain"},
		},
		"AWS::DynamoDB::Table": {"ImportSourceSpecification.InputFormat": {"ION"}},
		"AWS::EC2::FlowLog": {
			"DestinationOptions.FileFormat": {"parquet"},
			"LogDestinationType":            {"kinesis-data-firehose"},
			"ResourceType":                  {"RegionalNatGateway", "TransitGateway", "TransitGatewayAttachment"},
		},
		"AWS::EC2::VPCEndpoint": {"DnsOptions.DnsRecordIpType": {"dualstack", "ipv6"}},
		"AWS::Logs::LogGroup":   {"LogGroupClass": {"DELIVERY"}},
		"AWS::Pipes::Pipe":      {"LogConfiguration.S3LogDestination.OutputFormat": {"plain", "w3c"}},
	}
}

func checkRejectedValues(r *resource) {
	rejected := rejectedValues()[r.Type]
	for _, path := range sortedKeys(rejected) {
		for _, value := range rejected[path] {
			if r.text(path) == value {
				r.fail(path, "Property %s does not support the value %s.", path, value)
			}
		}
	}
}
