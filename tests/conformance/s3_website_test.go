package conformance

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// s3Website publishes a website, gives it an alias, and closes it with the account's Block Public Access.
func s3Website(t *testing.T, node *cloud.Node, client *s3.S3, web *http.Client) {
	const bucket = "site.website.test"
	const site = bucket + ".s3-website.us-east-1.spinifex.internal"
	call := func(operation, members string) error {
		_, err := callS3(t, client, operation, `{"Bucket":"`+bucket+`"`+members+`}`)
		return err
	}
	visit := func() string {
		answer, err := web.Get("http://" + site + "/")
		require.NoError(t, err)
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, errors.Join(err, answer.Body.Close()))
		return fmt.Sprintf("%d %s", answer.StatusCode, body)
	}
	const public = `,"Policy":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",
		"Resource":"arn:aws:s3:::` + bucket + `/*"}]`
	require.NoError(t, call("CreateBucket", ""))
	require.NoError(t, call("PutObject", `,"Key":"index.html","Body":"welcome"`))
	require.NoError(t, call("PutBucketWebsite", `,"WebsiteConfiguration":{"IndexDocument":{"Suffix":"index.html"}}`))
	assert.Contains(t, visit(), "403 <html>")
	require.NoError(t, call("DeletePublicAccessBlock", ""))
	for network, want := range map[string]string{ownNetwork: "403 <html>", otherNetwork: "200 welcome"} {
		deny := `,{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*",
			"Condition":{` + directlyFrom(network) + `}}]`
		require.NoError(t, call("PutBucketPolicy", strings.TrimSuffix(public, "]")+deny))
		assert.Contains(t, visit(), want)
	}
	require.NoError(t, call("PutBucketPolicy", public))
	assert.Equal(t, "200 welcome", visit())

	createWebsiteAlias(t, node, bucket)
	gateway, _, _ := strings.Cut(node.Gateway, ":")
	for _, name := range []string{site, bucket} {
		testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
			got := node.Dig(name)
			return slices.Equal(got, []string{gateway}), fmt.Sprint(name, got)
		})
	}

	control := func(account, method, body string) string {
		const path = "/v20180820/configuration/publicAccessBlock"
		header := map[string]string{"X-Amz-Account-Id": account}
		return node.SendWith(header, "s3", method, path, "application/xml", body).Body
	}
	const block = `<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>
		<RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>`
	assert.Contains(t, control("999999999999", "PUT", block), "AccessDenied")
	assert.Contains(t, control(node.Account, "GET", ""), "NoSuchPublicAccessBlockConfiguration")
	require.Empty(t, control(node.Account, "PUT", block))
	assert.Contains(t, control(node.Account, "GET", ""), "<RestrictPublicBuckets>true<")
	assert.Contains(t, visit(), "403 <html>")
	require.NoError(t, call("DeleteBucketPolicy", ""))
	assert.Equal(t, "AccessDenied", s3Code(call("PutBucketPolicy", public)))
	require.Empty(t, control(node.Account, "DELETE", ""))
	assert.NoError(t, call("PutBucketPolicy", public))
}

// createWebsiteAlias uses the target that Terraform derives from the region.
func createWebsiteAlias(t *testing.T, node *cloud.Node, name string) {
	client := route53.New(node.Session())
	zone, err := client.CreateHostedZone(&route53.CreateHostedZoneInput{Name: &name, CallerReference: &name})
	require.NoError(t, err)
	alias := &route53.ResourceRecordSet{Name: &name, Type: new("A"), AliasTarget: &route53.AliasTarget{
		DNSName:              new("s3-website-us-east-1.amazonaws.com"),
		HostedZoneId:         new("Z3AQBSTGFYJSTF"),
		EvaluateTargetHealth: new(true),
	}}
	for _, action := range []string{"CREATE", "DELETE", "CREATE"} {
		_, err = client.ChangeResourceRecordSets(&route53.ChangeResourceRecordSetsInput{
			HostedZoneId: zone.HostedZone.Id,
			ChangeBatch:  &route53.ChangeBatch{Changes: []*route53.Change{{Action: &action, ResourceRecordSet: alias}}},
		})
		require.NoError(t, err)
	}
}
