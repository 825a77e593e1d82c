package eventbridge

import (
	"strconv"
	"testing"
	"time"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAPICalls_LeaderDies(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	survivor, leader := nodes[0], nodes[1]
	inDirectory := "set -e; cd " + t.TempDir() + "\n"
	await := func(script string) {
		t.Helper()
		testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
			r := survivor.Shell(inDirectory + script)
			return r.Status == 0, script + r.Stderr
		})
	}
	await(`aws s3 mb s3://audit
		aws s3api put-bucket-policy --bucket audit --policy '{"Statement":[{"Effect":"Allow","Action":"s3:*",
			"Principal":{"Service":"cloudtrail.amazonaws.com"},
			"Resource":["arn:aws:s3:::audit","arn:aws:s3:::audit/*"]}]}'
		aws cloudtrail create-trail --name main --s3-bucket-name audit`)
	policy := `{"Statement":[{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"*",
		"Principal":{"Service":"events.amazonaws.com"}}]}`
	await(`aws cloudtrail start-logging --name main
		aws sqs create-queue --queue-name calls --output text \
			--attributes '{"Policy":` + strconv.Quote(policy) + `}' >url
		aws events put-rule --name topics --event-pattern '{"source":["aws.sns"]}'
		aws events put-targets --rule topics --targets Id=1,Arn=arn:aws:sqs:us-east-1:` + survivor.Account + `:calls`)
	leader.PinLease("cloudtrail.deliver", survivor)
	leader.PinLease("eventbridge.route", survivor)

	await("aws sns create-topic --name before")
	leader.Kill()
	await("aws sns create-topic --name after")
	await(`aws sqs receive-message --queue-url $(cat url) --wait-time-seconds 2 --output text >>messages
		aws s3 sync s3://audit .
		for name in before after; do
			grep -q "\"name\":\"$name\"" messages
			zcat AWSLogs/*/CloudTrail/*/*/*/*/*.gz | grep -q "\"name\":\"$name\""
		done`)
}
