package dnsserver

import (
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

func TestAnswer_CNAMEOutOfTheBaseDomain(t *testing.T) {
	platform := zoneOf("cloud.test.", "lb A 192.0.2.1")
	platform.Class = dnsapi.Platform
	v := viewOf(t, platform,
		zoneOf("app.cloud.test.", "in CNAME lb.cloud.test.", "out CNAME s3.amazonaws.com."),
		zoneOf("amazonaws.com.", "s3 A 192.0.2.66"))
	assert.Contains(t, ask(t, v, "in.app.cloud.test. A", fixed(0)), "192.0.2.1")
	assert.Equal(t, "NOERROR aa\nan out.app.cloud.test. 300 CNAME s3.amazonaws.com.",
		ask(t, v, "out.app.cloud.test. A", fixed(0)))

	name, err := wireName("out.app.cloud.test.")
	require.NoError(t, err)
	guest := client{Insider: dnsapi.Insider{VPC: "vpc-1"}}
	response := answer(v, question{name: name, rtype: dns.TypeA, client: guest}, fixed(0))
	assert.Len(t, response.answer, 2)
	assert.True(t, response.drawn, "a guest's response must not be cached for others")
}
