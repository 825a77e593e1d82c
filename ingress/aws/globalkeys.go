package awsingress

import (
	"slices"
	"strconv"
	"time"
)

// conditions are the condition keys that every request has.
func (x *exchange) conditions() map[string][]string {
	if x.internal() {
		return x.internalConditions()
	}
	values := make([]string, 0, 6) // one allocation for the usual keys
	single := func(value string) []string {
		values = append(values, value)
		return slices.Clip(values[len(values)-1:])
	}
	keys := map[string][]string{
		"aws:CurrentTime":     single(x.received.UTC().Format(time.RFC3339)),
		"aws:EpochTime":       single(strconv.FormatInt(x.received.Unix(), 10)),
		"aws:SecureTransport": single(strconv.FormatBool(x.secureTransport())),
		"aws:SourceIp":        single(x.source.String()),
		"aws:RequestedRegion": single(x.call.Region),
	}
	if x.endpoint != nil { // the address means something in its VPC alone
		delete(keys, "aws:SourceIp")
		keys["aws:VpcSourceIp"], keys["aws:SourceVpc"], keys["aws:SourceVpce"] = []string{x.source.String()}, []string{x.endpoint.VPC}, []string{x.endpoint.ID}
	}
	if agent := x.r.UserAgent(); agent != "" {
		keys["aws:UserAgent"] = single(agent)
	}
	if referer := x.r.Referer(); referer != "" {
		keys["aws:Referer"] = []string{referer}
	}
	return keys
}
