package pattern

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func matches(t *testing.T, pattern, event string) bool {
	t.Helper()
	p, err := Compile(pattern, EventBridge)
	require.NoError(t, err, pattern)
	e, err := ParseEvent([]byte(event))
	require.NoError(t, err, event)
	return p.Matches(e)
}

// Each case lists values of the field, separated by spaces. A dash stands for an event without the field.
var operatorCases = []struct{ alternatives, accepted, rejected string }{
	{`"a","b"`, `"a" "b" ["x","b"] [["a"]] "\u0061"`, `"A" "ab" [] {"a":1} null -`},
	{`300`, `300 300.0 3e2`, `"300" 301`},
	{`0`, `0 -0`, `null false ""`},
	{`true`, `true`, `"true" false 1`},
	{`null`, `null [null]`, `"null" "" -`},
	{`""`, `""`, `null -`},
	{`{"exactly":"a"}`, `"a"`, `"b"`},
	{`{"prefix":"tr"}`, `"tr" "tree"`, `"Tree" true -`},
	{`{"prefix":""}`, `"" "a"`, `1 null`},
	{`{"suffix":".png"}`, `"a.png"`, `"a.PNG" "a.png.x"`},
	{`{"prefix":{"equals-ignore-case":"ÄK"}}`, `"äkx" "Ä\u212a"`, `"ä" "xäk"`},
	{`{"suffix":{"equals-ignore-case":".png"}}`, `"a.PNG" ".png"`, `"png" "a.jpg"`},
	{`{"equals-ignore-case":"Ab"}`, `"aB"`, `"abc"`},
	{`{"wildcard":"d/*/*.png"}`, `"d/a/b.png" "d//.png"`, `"d/a.png" "xd/a/b.png"`},
	{`{"wildcard":"ab*ba"}`, `"abba"`, `"aba"`},
	{`{"wildcard":"a\\*\\\\*"}`, `"a*\\" "a*\\z"`, `"ab\\"`},
	{`{"wildcard":"*"}`, `"" "a"`, `1 -`},
	{`{"anything-but":"a"}`, `"b" 1 null false ["a","b"]`, `"a" ["a"] [] {"b":1} -`},
	{`{"anything-but":[1,2]}`, `3 "1"`, `1 2.0`},
	{`{"anything-but":{"prefix":"in"}}`, `"out" 5`, `"init" -`},
	{`{"anything-but":{"suffix":[".a",".b"]}}`, `"x.c"`, `"x.a" "x.b"`},
	{`{"anything-but":{"equals-ignore-case":["a","b"]}}`, `"c"`, `"A" "B"`},
	{`{"anything-but":{"wildcard":"*/lib/*"}}`, `"/bin/x"`, `"/usr/lib/x"`},
	{`{"numeric":[">",0,"<=",5]}`, `5 0.000001 [9,1]`, `0 5.000001 "3" null 1e999`},
	{`{"numeric":[">=",0,"<",5]}`, `0`, `5 -1`},
	{`{"numeric":["<",-1]}`, `-2`, `-1`},
	{`{"numeric":["=",3.018e2]}`, `301.8`, `301.9`},
	{`{"cidr":"10.0.0.9/24"}`, `"10.0.0.255"`, `"10.0.1.0" "::1" "x" 10`},
	{`{"cidr":"2001:db8::/32"}`, `"2001:DB8:0::1"`, `"2001:db9::1"`},
	{`{"exists":true}`, `null "" 0 [1]`, `[] {} {"a":1} -`},
	{`{"exists":false}`, `[] {"a":1} [{"a":1}] -`, `null 0`},
	{`{"exists":false},"a"`, `"a" -`, `"b"`},
}

func eventWith(value string) string {
	if value == "-" {
		return `{"other":1}`
	}
	return `{"f":` + value + `}`
}

func TestMatches_Operators(t *testing.T) {
	for _, c := range operatorCases {
		pattern := `{"f":[` + c.alternatives + `]}`
		for value := range strings.FieldsSeq(c.accepted) {
			assert.True(t, matches(t, pattern, eventWith(value)), "%s on %s", pattern, value)
		}
		for value := range strings.FieldsSeq(c.rejected) {
			assert.False(t, matches(t, pattern, eventWith(value)), "%s on %s", pattern, value)
		}
	}
}

func TestMatches_Structure(t *testing.T) {
	const staff = `{"p":[{"first":"Ann","last":"Lee"},{"first":"Bo","last":"Kim","boss":true}]}`
	const either = `{"s":[1],"$or":[{"a":[1]},{"b":[1],"$or":[{"c":[1]},{"d":{"e":[1]}}]}]}`
	for _, c := range []struct {
		pattern, event string
		want           bool
	}{
		{`{"a":[1],"b":[2]}`, ` { "b" : 2 , "a" : 1 } `, true},
		{`{"a":[1],"b":[2]}`, `{"a":1}`, false},
		{`{"a.b":[1]}`, `{"a":{"b":1}}`, true},
		{`{"a":{"b":[1],"c":[2]}}`, `{"a.b":1,"a":{"c":2}}`, true},
		{`{"a":{"b":[1]}}`, `{"a":1}`, false},
		{`{"a":{"b":[1]}}`, `{"a":[{"b":2}],"a.b":1}`, true},
		{`{"a":{"b":[{"exists":false}]}}`, `{}`, true},
		{`{"a":[1],"a":[2]}`, `{"a":2}`, true},
		{`{"a":{"b":[1]},"a.b":[2]}`, `{"a":{"b":1}}`, false},
		{`{"p":{"first":["Bo"],"last":["Kim"]}}`, staff, true},
		{`{"p":{"first":["Bo"],"last":["Lee"]}}`, staff, false},
		{`{"p.first":["Bo"],"p.last":["Lee"]}`, staff, false},
		{`{"p":{"boss":[{"exists":false}]}}`, staff, false},
		{`{"p":{"age":[{"exists":false}]}}`, staff, true},
		{`{"p":{"first":["Ann"],"boss":[{"exists":false}]}}`, staff, true},
		{`{"p":{"first":["Bo"],"boss":[{"exists":false}]}}`, staff, false},
		{`{"p.first":["Bo"],"$or":[{"p.last":["Lee"]},{"x":[1]}]}`, staff, false},
		{`{"p.first":["Bo"],"$or":[{"p.last":["Lee"]},{"p.boss":[true]}]}`, staff, true},
		{`{"a":{"b":{"c":[1],"d":[2]}}}`, `{"a":[[{"b":[{"c":1},{"c":1,"d":2}]}]]}`, true},
		{`{"a":{"b":{"c":[1],"d":[2]}}}`, `{"a":[{"b":[{"c":1},{"d":2}]}]}`, false},
		{either, `{"s":1,"a":1}`, true},
		{either, `{"s":1,"b":1,"d":{"e":1}}`, true},
		{either, `{"s":1,"b":1}`, false},
		{either, `{"a":1}`, false},
		{`{"$or":[{"a":[1]},{"a":[2]}]}`, `{"a":1}`, true},
		{`{"$or":["x",{"prefix":"y"}]}`, `{"$or":"yes"}`, true},
		{`{"$or":{"a":[1]}}`, `{"$or":{"a":1}}`, true},
	} {
		assert.Equal(t, c.want, matches(t, c.pattern, c.event), "%s on %s", c.pattern, c.event)
	}
}

// repeat joins n copies of format with commas. Each gets its index as the argument.
func repeat(n int, format string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ",")
}

func TestCompile_Invalid(t *testing.T) {
	cases := map[string]string{
		``:                      "Invalid JSON",
		`{"a":[1]} x`:           "Invalid JSON",
		`[]`:                    "Filter is not an object",
		`{}`:                    "Empty objects are not allowed",
		`{"a":{}}`:              "Empty objects are not allowed",
		`{"a":"b"}`:             `"a" must be an object or an array`,
		`{"$or":[{"a":[1]}]}`:   "at least 2 Objects",
		`{"$or":[{"a":[1]},1]}`: "Only JSON object is allowed",
	}
	cases[`{"`+strings.Repeat("a.", maxDepth)+`a":[1]}`] = "levels deep"
	cases[`{`+repeat(10, `"k%d":{"$or":[{"a":[1]},{"b":[1]}]}`)+`}`] = "at most 1000 combinations"
	cases[`{`+repeat(maxFields+1, `"k%d":[1]`)+`}`] = "too complex"
	cases[`{"a":[{"anything-but":{"prefix":[`+repeat(maxComparisons+1, `"%d"`)+`]}}]}`] = "too complex"
	for alternatives, reason := range map[string]string{
		``:                                   "Empty arrays are not allowed",
		`[1]`:                                "Match value must be String",
		`{}`:                                 "Match expression name not found",
		`{"regex":"a"}`:                      "Unrecognized match type regex",
		`{"prefix":"a","suffix":"b"}`:        "Only one key allowed",
		`{"prefix":1}`:                       "prefix match pattern must be a string",
		`{"suffix":{"wildcard":"a"}}`:        "Unsupported suffix pattern: wildcard",
		`{"exists":"true"}`:                  "either true or false",
		`{"wildcard":"a**"}`:                 "Consecutive wildcard characters at pos 2",
		`{"wildcard":"a\\b"}`:                "Invalid escape character",
		`{"wildcard":"a\\"}`:                 "Invalid escape character",
		`{"anything-but":null}`:              "Value of anything-but must be",
		`{"anything-but":[]}`:                "Empty arrays",
		`{"anything-but":[1,"a"]}`:           "mixed type is not supported",
		`{"anything-but":[true]}`:            "start|null|boolean",
		`{"anything-but":{"cidr":"::/0"}}`:   "Unsupported anything-but pattern: cidr",
		`{"anything-but":{"prefix":""}}`:     "Null prefix/suffix not allowed",
		`{"anything-but":{"suffix":[1]}}`:    "prefix/suffix match pattern must be a string",
		`{"numeric":1}`:                      "Value of numeric must be an array.",
		`{"numeric":[]}`:                     "Invalid member in numeric match",
		`{"numeric":["!=",1]}`:               "Unrecognized numeric range operator: !=",
		`{"numeric":["=","1"]}`:              "Value of equals must be numeric",
		`{"numeric":[">",1,"<"]}`:            "Value of < must be numeric",
		`{"numeric":["<",5,">",1]}`:          "Too many elements",
		`{"numeric":[">",1,">",2]}`:          "Bad numeric range operator: >",
		`{"numeric":[">",5,"<",1]}`:          "Bottom must be less than top",
		`{"numeric":[">",1,"<",5,"<",6]}`:    "Too many terms",
		`{"cidr":"10.0.0.0"}`:                "one '/' required",
		`{"cidr":"10.0.0/8"}`:                "Nonstandard IP address: 10.0.0",
		`{"cidr":"10.0.0.0/33"}`:             "at most 32",
		`{"equals-ignore-case":["a","bcd"]}`: "must be a string",
	} {
		cases[`{"f":[`+alternatives+`]}`] = reason
	}
	for pattern, reason := range cases {
		_, err := Compile(pattern, EventBridge)
		var invalid *Error
		require.ErrorAs(t, err, &invalid, pattern)
		assert.Contains(t, invalid.Reason, reason, pattern)
	}
}

func TestCompile_SNSLimits(t *testing.T) {
	for _, c := range []struct {
		dialect         Dialect
		pattern, reason string
	}{
		{SNSAttributes, `{` + repeat(5, `"k%d":[1]`) + `}`, ""},
		{SNSAttributes, `{` + repeat(6, `"k%d":[1]`) + `}`, "more than 5 keys"},
		{SNSAttributes, `{"a":{"b":[1]}}`, "does not support nested"},
		{SNSAttributes, `{"a.b":[` + repeat(150, "%d") + `]}`, ""},
		{SNSAttributes, `{"a":[1,2],"b":[` + repeat(76, "%d") + `]}`, "too complex"},
		{SNSAttributes, `{"$or":[{"a":[1]},{"b":[` + repeat(150, "%d") + `]}]}`, "too complex"},
		{SNSBody, `{"a":{"b":[` + repeat(75, "%d") + `]}}`, ""},
		{SNSBody, `{"a":{"b":[` + repeat(76, "%d") + `]}}`, "too complex"},
		{SNSBody, `{"a":[{"wildcard":"*a*b*c*"}]}`, "more than 3 wildcards"},
		{SNSBody, `{"a":[` + repeat(10, `{"wildcard":"%d*"}`) + `]}`, ""},
		{SNSBody, `{"a":[` + repeat(11, `{"wildcard":"%d*"}`) + `]}`, "121 points"},
	} {
		_, err := Compile(c.pattern, c.dialect)
		if c.reason == "" {
			assert.NoError(t, err, c.pattern)
		} else {
			assert.ErrorContains(t, err, c.reason, c.pattern)
		}
	}
}

func TestFromAttributes(t *testing.T) {
	event := FromAttributes(map[string]Attribute{
		"store.id": {"String", "7"},
		"price":    {"Number.float", "2.5e1"},
		"sports":   {"String.Array", `["golf", 3, null]`},
		"blob":     {"Binary", "AA=="},
	})
	for policy, want := range map[string]bool{
		`{}`:                               true,
		`{"store.id":["7"]}`:               true,
		`{"store.id":[7]}`:                 false,
		`{"price":[{"numeric":["=",25]}]}`: true,
		`{"sports":[3],"price":[25]}`:      true,
		`{"blob":[{"exists":true}]}`:       false,
		`{"none":[{"exists":false}]}`:      true,
	} {
		p, err := Compile(policy, SNSAttributes)
		require.NoError(t, err)
		assert.Equal(t, want, p.Matches(event), policy)
		assert.Equal(t, policy == `{}`, p.Matches(FromAttributes(nil)), policy)
	}
}

func TestParseEvent_NotAnObject(t *testing.T) {
	for _, text := range []string{``, `hello`, `[{}]`, `1`, strings.Repeat(`{"a":`, 20000)} {
		event, err := ParseEvent([]byte(text))
		assert.Error(t, err)
		assert.Nil(t, event)
	}
}

// A backtracking matcher, or one that walks the event once for each combination, would time out here.
func TestMatches_ExpensiveInput(t *testing.T) {
	stars := `{"f":[{"wildcard":"` + strings.Repeat("*a", 1000) + `*b*"}]}`
	assert.False(t, matches(t, stars, `{"f":"`+strings.Repeat("a", 250_000)+`"}`))

	branches := `"$or":[` + repeat(10, `{"KEY":[%d]}`) + `]`
	var groups []string
	for _, key := range []string{"x", "y", "z"} {
		groups = append(groups, strings.ReplaceAll(branches, "KEY", key))
	}
	pattern := `{"list":{` + strings.Join(groups, ",") + `}}`
	elements := repeat(10_000, `{"x":1,"y":2,"z":1%d}`)
	assert.False(t, matches(t, pattern, `{"list":[`+elements+`]}`))
	assert.True(t, matches(t, pattern, `{"list":[`+elements+`,{"x":9,"y":9,"z":9}]}`))
}

// FuzzMatches checks that nothing panics, and that "$or" with the same pattern twice equals that pattern.
func FuzzMatches(f *testing.F) {
	for _, c := range operatorCases {
		f.Add(`{"f":[`+c.alternatives+`]}`, eventWith(strings.Fields(c.accepted)[0]))
	}
	f.Add(`{"a.b":[1],"$or":[{"a":{"c":[2]}},{"d":[{"exists":false}]}]}`, `{"a":[{"b":1},{"c":2}]}`)
	f.Fuzz(func(t *testing.T, text, data string) {
		event, _ := ParseEvent([]byte(data))
		_, _ = Compile(text, SNSBody)
		p, err := Compile(text, EventBridge)
		if err != nil {
			return
		}
		got := p.Matches(event)
		doubled, err := Compile(`{"$or":[`+text+`,`+text+`]}`, EventBridge)
		if err == nil && len(doubled.root.children) == len(p.root.children) && doubled.root.children[0].name != "$or" {
			require.Equal(t, got, doubled.Matches(event))
		}
	})
}

// FuzzWildcard compares wildcards with the equivalent regular expressions.
func FuzzWildcard(f *testing.F) {
	f.Add("a*b*ab", "abbab")
	f.Add("*aa*a", "aa")
	f.Fuzz(func(t *testing.T, expression, text string) {
		w, err := parseWildcard(expression)
		if err != nil || strings.ToValidUTF8(expression+" "+text, "") != expression+" "+text {
			return
		}
		var quoted []string
		for _, part := range w {
			quoted = append(quoted, regexp.QuoteMeta(part))
		}
		re := regexp.MustCompile(`(?s)^` + strings.Join(quoted, ".*") + `$`)
		require.Equal(t, re.MatchString(text), w.matches(text))
	})
}

func BenchmarkMatches(b *testing.B) {
	p, err := Compile(`{"source":["aws.ec2"],"detail":{"state":[{"anything-but":"stopped"}]}}`, EventBridge)
	require.NoError(b, err)
	event, err := ParseEvent(json.RawMessage(`{"source":"aws.ec2","detail":{"state":"running"}}`))
	require.NoError(b, err)
	for b.Loop() {
		p.Matches(event)
	}
}

func TestParseEvent_DottedKeysAreBounded(t *testing.T) {
	assert.True(t, matches(t, `{"k9999":{"b":[1]}}`, `{`+repeat(10_000, `"k%d.b":1`)+`}`))
	data := []byte(`{` + repeat(2000, `"k%d`+strings.Repeat(".", 120)+`":1`) + `}`)
	var err error
	allocations := testing.AllocsPerRun(1, func() { _, err = ParseEvent(data) })
	assert.ErrorContains(t, err, "dots")
	assert.Less(t, allocations, float64(4*maxDottedNodes))
}
