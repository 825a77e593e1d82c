package conformance

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// script carries out calls of EC2 that are written down, one a line:
//
//	name=element Operation Parameter=value …    keeps the text of the first such element of the answer as $name
//	! Code Operation …                          is refused with that code
//	- Operation …                               succeeds
//
// A value may be several of the names kept and text; "+" stands for a blank, and a range "$r" has the length 64 as "$r/64". Lines that begin with "#" are for people.
type script struct {
	t       *testing.T
	node    *cloud.Node
	checked *checked
	kept    map[string]string
	seen    map[string]string // the texts of all answers, by operation; nil keeps none
}

var (
	variable = regexp.MustCompile(`\$[a-z0-9]+`)
	length   = regexp.MustCompile(`/[0-9]+(/[0-9]+)$`)
)

func (s script) run(text string) {
	s.t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" {
			s.line(line, fields)
		}
	}
}

func (s script) line(line string, fields []string) {
	s.t.Helper()
	want, operation, parameters := fields[0], fields[1], fields[2:]
	code := ""
	if want == "!" {
		code, operation, parameters = fields[1], fields[2], fields[3:]
	}
	form := url.Values{"Action": {operation}, "Version": {"2016-11-15"}}
	for _, p := range parameters {
		name, value, _ := strings.Cut(p, "=")
		value = variable.ReplaceAllStringFunc(strings.ReplaceAll(value, "+", " "), func(v string) string {
			require.Contains(s.t, s.kept, v[1:], line)
			return s.kept[v[1:]]
		})
		form.Set(name, length.ReplaceAllString(value, "$1"))
	}
	got := s.send(operation, form)
	if code != "" {
		assert.Contains(s.t, got.Body, "<Code>"+code+"</Code>", line)
		assert.GreaterOrEqual(s.t, got.Status, 400, line)
		return
	}
	require.Equal(s.t, http.StatusOK, got.Status, "%s: %s", line, got.Body)
	if name, element, ok := strings.Cut(want, "="); ok {
		m := regexp.MustCompile("<" + element + ">([^<]*)</" + element + ">").FindStringSubmatch(got.Body)
		require.NotNil(s.t, m, "%s: no <%s> in %s", line, element, got.Body)
		s.kept[name] = m[1]
	}
}

// fill puts what was kept in the place of its names.
func (s script) fill(text string) string {
	s.t.Helper()
	return variable.ReplaceAllStringFunc(text, func(v string) string {
		require.Contains(s.t, s.kept, v[1:], text)
		return s.kept[v[1:]]
	})
}

func (s script) send(operation string, form url.Values) cloud.Answer {
	got := s.node.Send("ec2", http.MethodPost, "/", "application/x-www-form-urlencoded; charset=utf-8", form.Encode())
	s.checked.answer("ec2", operation, got.Status, got.Header, []byte(got.Body))
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	s.checked.watch("ec2", r, []byte(form.Encode()), got.Status, got.Header, []byte(got.Body))
	if s.seen != nil {
		s.seen[operation] += got.Body
	}
	return got
}

// tourEC2 visits every operation of EC2, and sees every member that Terraform reads of what it describes.
func tourEC2(t *testing.T, node *cloud.Node, checked *checked) {
	text, err := os.ReadFile("testdata/ec2-tour.txt")
	require.NoError(t, err)
	seen := map[string]string{}
	script{t, node, checked, map[string]string{}, seen}.run(string(text))
	tourStorage(t, node, checked)
	for _, operation := range slices.Sorted(maps.Keys(seen)) {
		always, sometimes := readMembers(operation)
		for _, member := range strings.Fields(always + " " + sometimes) {
			assert.Contains(t, seen[operation], "<"+member+">", operation)
		}
	}
}

// exampleOfEC2 runs the example of the user guide with the AWS CLI, asks for the names that its interface has, and
// takes all of it down as the page says.
func exampleOfEC2(t *testing.T, node *cloud.Node) {
	page, err := os.ReadFile("../../docs/services/ec2.md")
	require.NoError(t, err)
	_, examples, ok := strings.Cut(string(page), "\n## Examples\n")
	require.True(t, ok)
	blocks := strings.Split(examples, "```")
	require.Len(t, blocks, 5, "two blocks of commands: up, down")
	const aws = `set -eu
aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }`
	names := filepath.Join(t.TempDir(), "names")
	r := node.Shell(aws + blocks[1] + `
declare -p vpc subnet gateway group eni address >` + names + `
aws ec2 modify-vpc-attribute --vpc-id $vpc --enable-dns-hostnames
aws ec2 describe-network-interfaces --network-interface-ids $eni --query 'NetworkInterfaces[0].[PrivateDnsName,PrivateIpAddress,Association.PublicDnsName,Association.PublicIp]' --output text | tail -1`)
	require.Equal(t, 0, r.Status, r.Stderr)
	lines := strings.Split(strings.TrimSpace(r.Stdout), "\n")
	found := strings.Fields(lines[len(lines)-1])
	require.Len(t, found, 4, r.Stdout)
	assert.Equal(t, "ip-"+strings.ReplaceAll(found[1], ".", "-")+".ec2.internal", found[0], "which the resolver of the VPC knows")
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		got := node.Dig(found[2], "A")
		return len(got) == 1 && got[0] == found[3], strings.Join(got, " ")
	})
	r = node.Shell(aws + "\n. " + names + blocks[3] + "aws ec2 describe-vpcs --query 'Vpcs[].IsDefault' --output text")
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.True(t, strings.HasSuffix("\n"+r.Stdout, "\nTrue\n"), "the default VPC alone is left: %s", r.Stdout)
}
