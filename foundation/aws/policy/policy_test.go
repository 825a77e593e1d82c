package policy_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// lines yields the lines of a file of testdata that are neither empty nor comments.
func lines(t *testing.T, name string, do func(number int, line string)) {
	t.Helper()
	file, err := os.Open("testdata/" + name)
	require.NoError(t, err)
	defer file.Close()
	scan := bufio.NewScanner(file)
	for n := 1; scan.Scan(); n++ {
		if line := scan.Text(); strings.TrimSpace(line) != "" && !strings.HasPrefix(line, "#") {
			do(n, line)
		}
	}
	require.NoError(t, scan.Err())
}

func kindOf(name string) policy.Kind {
	return map[string]policy.Kind{"identity": policy.Identity, "trust": policy.Trust, "resource": policy.Resource}[name]
}

func who(name string) policy.Principal {
	const one, two = "111111111111", "222222222222"
	session := func(account, role string) policy.Principal {
		return policy.Principal{
			Type: policy.AssumedRole, Account: account, ARN: "arn:aws:sts::" + account + ":assumed-role/" + role + "/s1",
			Issuer: "arn:aws:iam::" + account + ":role/" + role,
		}
	}
	return map[string]policy.Principal{
		"alice":  {Type: policy.User, Account: one, ARN: "arn:aws:iam::" + one + ":user/alice"},
		"eve":    {Type: policy.User, Account: two, ARN: "arn:aws:iam::" + two + ":user/eve"},
		"root":   {Type: policy.Root, Account: one, ARN: "arn:aws:iam::" + one + ":root"},
		"dev":    session(one, "dev"),
		"ops":    session(two, "ops"),
		"fed":    {Type: policy.FederatedUser, Account: one, ARN: "arn:aws:sts::" + one + ":federated-user/fed", Issuer: "arn:aws:iam::" + one + ":user/alice"},
		"ec2":    {Type: policy.Service, Name: "ec2.amazonaws.com"},
		"web":    {Type: policy.WebIdentity, Name: "arn:aws:iam::" + one + ":oidc-provider/issuer.example"},
		"nobody": {Type: policy.Anonymous},
	}[name]
}

func origin(o policy.Origin) string {
	return map[policy.Origin]string{
		policy.FromIdentity: "identity", policy.FromBoundary: "boundary", policy.FromSession: "session",
		policy.FromResource: "resource", policy.FromRoot: "root",
	}[o]
}

func outcome(d policy.Decision) string {
	switch {
	case d.Allowed:
		return "allowed by " + origin(d.Origin)
	case d.Explicit:
		return "denied explicitly by " + origin(d.Origin)
	}
	return "denied for want of " + origin(d.Origin)
}

// A line of testdata/decisions.txt as a request.
func readCase(policies map[string]*policy.Policy, line string) (*policy.Request, *policy.Set, string) {
	given, want, _ := strings.Cut(line, " => ")
	words := strings.Fields(given)
	r := &policy.Request{Principal: who(words[0]), Action: words[1], Resource: words[2], Context: policy.NewContext(nil)}
	set := &policy.Set{}
	source := func(name string) policy.Source {
		if policies[name] == nil {
			panic("no policy " + name)
		}
		return policy.Source{ID: name, Policy: policies[name]}
	}
	for _, word := range words[3:] {
		key, value, _ := strings.Cut(word, "=")
		switch key {
		case "identity":
			for name := range strings.SplitSeq(value, ",") {
				set.Identity = append(set.Identity, source(name))
			}
		case "boundary":
			set.Boundary = new(source(value))
		case "session":
			set.Session = []policy.Source{}
			for name := range strings.SplitSeq(value, ",") {
				if name != "none" {
					set.Session = append(set.Session, source(name))
				}
			}
		case "resource":
			set.Resource = new(source(value))
		case "owner":
			r.ResourceAccount = value
		default:
			r.Context.Set(key, value)
		}
	}
	return r, set, want
}

func TestDecisions(t *testing.T) {
	policies := map[string]*policy.Policy{}
	cases := 0
	lines(t, "decisions.txt", func(n int, line string) {
		if rest, ok := strings.CutPrefix(line, "policy "); ok {
			words := strings.SplitN(rest, " ", 3)
			p, err := policy.Parse(words[2], kindOf(words[1]))
			require.NoError(t, err, "line %d", n)
			policies[words[0]] = p
			return
		}
		cases++
		r, set, want := readCase(policies, line)
		assert.Equal(t, want, outcome(policy.Evaluate(r, set)), "line %d: %s", n, line)
	})
	assert.Greater(t, cases, 150)
}

func TestConditions(t *testing.T) {
	var p *policy.Policy
	cases := 0
	lines(t, "conditions.txt", func(n int, line string) {
		if condition, ok := strings.CutPrefix(line, "condition "); ok {
			var err error
			p, err = policy.Parse(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":`+condition+`}}`, policy.Identity)
			require.NoError(t, err, "line %d", n)
			return
		}
		cases++
		given, want, _ := strings.Cut(line, "=> ")
		ctx := policy.NewContext(nil)
		for _, word := range strings.Fields(given) {
			key, values, _ := strings.Cut(word, "=")
			ctx.Set(key, strings.Split(values, "|")...)
		}
		d := policy.Evaluate(&policy.Request{Principal: who("alice"), Action: "a:B", Resource: "*", Context: ctx}, &policy.Set{Identity: []policy.Source{{Policy: p}}})
		assert.Equal(t, want == "yes", d.Allowed, "line %d: %s", n, line)
	})
	assert.Greater(t, cases, 130)
}

func TestPatterns(t *testing.T) {
	var element, text string
	cases := 0
	lines(t, "patterns.txt", func(n int, line string) {
		if !strings.HasPrefix(line, " ") {
			element, text, _ = strings.Cut(line, " ")
			return
		}
		cases++
		given, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		action, resource := "*", "*"
		r := &policy.Request{Principal: who("alice"), Action: "a:B", Resource: "*"}
		if element == "action" {
			action, r.Action = text, given
		} else {
			resource, r.Resource = text, given
		}
		p, err := policy.Parse(fmt.Sprintf(`{"Statement":{"Effect":"Allow","Action":%q,"Resource":%q}}`, action, resource), policy.Identity)
		require.NoError(t, err, "line %d", n)
		d := policy.Evaluate(r, &policy.Set{Identity: []policy.Source{{Policy: p}}})
		assert.Equal(t, want == "yes", d.Allowed, "line %d: %s %s: %s", n, element, text, line)
	})
	assert.Greater(t, cases, 40)
}

func TestMalformed(t *testing.T) {
	lines(t, "malformed.txt", func(n int, line string) {
		parts := strings.SplitN(line, "|", 3)
		require.Len(t, parts, 3, "line %d", n)
		_, err := policy.Parse(strings.TrimSpace(parts[1]), kindOf(strings.TrimSpace(parts[0])))
		syntax, ok := errors.AsType[*policy.SyntaxError](err)
		if assert.True(t, ok, "line %d: %v", n, err) {
			assert.Contains(t, syntax.Error(), strings.TrimSpace(parts[2]), "line %d", n)
		}
	})
}

func TestErrorsSayWhere(t *testing.T) {
	_, err := policy.Parse("{\n  \"Statement\": [\n    {\"Effect\": \"Allow\", \"Action\": \"*\",\n     \"Resource\": \"ünfit\"}]}", policy.Identity)
	require.EqualError(t, err, `Statement[0].Resource (line 4, column 18): "ünfit" is not a resource: expected "*" or an ARN, arn:aws:service:region:account:resource`)
	_, err = policy.Parse("{\"Statement\":\xff}", policy.Identity)
	require.ErrorContains(t, err, "not valid UTF-8")
	_, err = policy.Parse(strings.Repeat(" ", 300<<10), policy.Identity)
	require.ErrorContains(t, err, "at most 262144 are allowed")
}

func TestMatchesNameTheStatements(t *testing.T) {
	const text = `{"Statement":[ {"Sid":"A","Effect":"Allow","Action":"*","Resource":"*"}, {"Sid":"B","Effect":"Deny","Action":"s3:*","Resource":"*"} ]}`
	p, err := policy.Parse(text, policy.Identity)
	require.NoError(t, err)
	assert.Equal(t, `{"Sid":"B","Effect":"Deny","Action":"s3:*","Resource":"*"}`, text[p.Statements[1].Begin:p.Statements[1].End])
	set := &policy.Set{Identity: []policy.Source{{ID: "p", Policy: p}}}
	d := policy.Evaluate(&policy.Request{Principal: who("alice"), Action: "s3:Get", Resource: "*"}, set)
	assert.Equal(t, []policy.Match{{Origin: policy.FromIdentity, Source: "p", Statement: p.Statements[1]}}, d.Matches)
	d = policy.Evaluate(&policy.Request{Principal: who("alice"), Action: "ec2:Get", Resource: "*"}, set)
	assert.Equal(t, []policy.Match{{Origin: policy.FromIdentity, Source: "p", Statement: p.Statements[0]}}, d.Matches)
}

func TestContextKeysAndPrincipals(t *testing.T) {
	p, err := policy.Parse(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"arn:aws:s3:::${aws:username}",
		"Condition":{"StringEquals":{"aws:PrincipalTag/a":"${aws:RequestTag/b}"},"Bool":{"aws:SecureTransport":"true"}}}}`, policy.Identity)
	require.NoError(t, err)
	assert.Equal(t, []string{"aws:PrincipalTag/a", "aws:requesttag/b", "aws:SecureTransport", "aws:username"}, p.ContextKeys())
	p, err = policy.Parse(`{"Statement":{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com","AWS":["111111111111","arn:aws:iam::111111111111:role/r"]},"Action":"sts:AssumeRole"}}`, policy.Trust)
	require.NoError(t, err)
	assert.Equal(t, []policy.Named{{"AWS", "111111111111"}, {"AWS", "arn:aws:iam::111111111111:role/r"}, {"Service", "ec2.amazonaws.com"}}, p.Principals())
}

func TestCacheIsBoundedAndKeepsWhatItHas(t *testing.T) {
	cache := policy.NewCache(2)
	text := func(i int) string {
		return fmt.Sprintf(`{"Statement":{"Effect":"Allow","Action":"a:B%d","Resource":"*"}}`, i)
	}
	first, err := cache.Parse(text(0), policy.Identity)
	require.NoError(t, err)
	again, err := cache.Parse(text(0), policy.Identity)
	require.NoError(t, err)
	assert.Same(t, first, again)
	for i := range 10 {
		_, err := cache.Parse(text(i), policy.Identity)
		require.NoError(t, err)
	}
	_, err = cache.Parse(text(0), policy.Trust)
	require.Error(t, err, "another kind is another policy")
}

// A tag that is given twice, with keys that differ in case, is denied by either of its values.
func TestATagGivenTwiceIsDeniedByEither(t *testing.T) {
	p, err := policy.Parse(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"StringNotEquals":{"aws:RequestTag/team":"a"}}}]}`, policy.Identity)
	require.NoError(t, err)
	for _, c := range []struct {
		values []string
		want   bool
	}{{[]string{"a"}, true}, {[]string{"a", "b"}, false}, {[]string{"b"}, false}} {
		ctx := policy.NewContext(map[string][]string{"aws:RequestTag/Team": c.values})
		d := policy.Evaluate(&policy.Request{Principal: who("alice"), Action: "a:B", Resource: "*", Context: ctx}, &policy.Set{Identity: []policy.Source{{Policy: p}}})
		assert.Equal(t, c.want, d.Allowed, c.values)
	}
}
