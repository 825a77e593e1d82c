package template

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func asJSON(t *testing.T, value any) string {
	t.Helper()
	text, err := compactJSON(value)
	require.NoError(t, err)
	return string(text)
}

// requireFault checks an error's message, and that its line is the one that the source marks with "HERE".
func requireFault(t *testing.T, err error, source, message string) *Error {
	t.Helper()
	var fault *Error
	require.ErrorAs(t, err, &fault)
	assert.Contains(t, fault.Error(), message)
	if before, _, marked := strings.Cut(source, "HERE"); marked {
		assert.Equal(t, 1+strings.Count(before, "\n"), fault.Line, fault.Error())
	}
	return fault
}

func TestDecode_Spellings(t *testing.T) {
	const clean = "A:\n  Script: |\n    é\n    b/c\n  Arn: !GetAtt Q.Outputs.Arn\n"
	const want = `{"A":{"Arn":{"Fn::GetAtt":["Q","Outputs.Arn"]},"Script":"é\nb/c\n"}}`
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy, text string) string {
		encoded, err := unicode.UTF16(order, bom).NewEncoder().String(text)
		require.NoError(t, err)
		return encoded
	}
	for name, source := range map[string]string{
		"clean":            clean,
		"BOM":              "\ufeff" + clean,
		"CRLF":             strings.ReplaceAll(clean, "\n", "\r\n"),
		"document markers": "---\n" + clean + "---\n",
		"UTF-16LE":         utf16(unicode.LittleEndian, unicode.UseBOM, clean),
		"UTF-16BE":         utf16(unicode.BigEndian, unicode.UseBOM, want),
		"UTF-16, no BOM":   utf16(unicode.BigEndian, unicode.IgnoreBOM, clean),
		"JSON with tabs":   "\ufeff" + strings.NewReplacer("{", "{\r\n\t", "/", `\/`).Replace(want),
		"flow YAML":        `{A: {Script: "é\nb/c\n", Arn: !GetAtt [Q, Outputs.Arn]}}`,
		"merge keys": "A:\n  Script: \"é\\nb/c\\n\"\n" +
			"  <<: [{Arn: !GetAtt Q.Outputs.Arn}, &x {Arn: 1, Script: 2}, *x]",
	} {
		document, err := Decode([]byte(source))
		require.NoError(t, err, name)
		assert.Equal(t, want, asJSON(t, document), name)
	}
}

func TestDecode_Scalars(t *testing.T) {
	for source, want := range map[string]string{
		"2012-10-17": `"2012-10-17"`, "1.10": `1.10`, "000000000001": `"000000000001"`, "0x1F": `"0x1F"`,
		"12e345": `"12e345"`, "03:00": `"03:00"`, ".inf": `".inf"`, "-5": `-5`, "'5'": `"5"`, "!!str 5": `"5"`,
		"12345678901234567890123": `12345678901234567890123`, "yes": `true`, "Off": `false`, "N": `"N"`,
		"'true'": `"true"`, "~": `null`, "": `null`, "!GetAZs": `{"Fn::GetAZs":""}`, "!Ref On": `{"Ref":"On"}`,
	} {
		document, err := Decode([]byte("A: " + source + "\n"))
		require.NoError(t, err, source)
		assert.Equal(t, want, asJSON(t, document["A"]), source)
	}
}

func TestDecode_Errors(t *testing.T) {
	padding := numbered(300, "  P%d: 1\n")
	for name, tc := range map[string]struct{ source, want string }{
		"too little indentation": {"Z: 1\nA:\n" + padding + "  B:\n    C: 1\n   HERE: 2\n\n  E: 3\n", "indentation"},
		"too much indentation":   {"A:\n  B: 1\n    HERE: 2\n  C: 1\n", "indentation"},
		"list item":              {"A:\n  B:\n    - a: 1\n      b: 2\n     - HERE\n  C: 1\n", "indentation"},
		"tab":                    {"A:\n  B: 1\n\tHERE: 2\n  C: 1\n", "plain spaces"},
		"missing colon":          {"A:\n  B: 1\n  HERE\n  C: 1\n", "expected ':'"},
		"open quote":             {"A:\n  B: 'HERE\n" + padding, "end of stream"},
		"open bracket":           {"A:\n  B: [a, HERE\n  C: 1\n", "expected ','"},
		"two tags":               {"A:\n  B: !Base64 !Sub HERE\n", "only one short tag"},
		"unknown tag":            {"A:\n  B: !Reff HERE\n", "unknown tag !Reff (at /A/B"},
		"tag of Rain":            {"A:\n  B: !Rain::Embed HERE\n", "rain pkg"},
		"unknown anchor":         {"A:\n  B: *HERE\n  C: 1\n", "unknown anchor"},
		"recursive anchor":       {"A: &a\n  HERE: *a\n", "contains itself"},
		"duplicate key":          {"A:\n  B: 1\n  B: HERE\n", "first defined on line 2 (at /A/B"},
		"unquoted reference":     {"A:\n  B: {{resolve:ssm:HERE}}\n", "Quote a value"},
		"two documents":          {"A: 1\n---\nHERE: 1\n", "single YAML document"},
		"Latin-1":                {"A: 1\nHERE: \xe9\n", "UTF-8"},
		"JSON comment":           {"// HERE\n{\n\"A\": 1}", "JSON not well-formed"},
		"JSON comma":             {"{\n\"A\": 1\n\"HERE\": 2\n}", "JSON not well-formed"},
		"JSON duplicate":         {"{\"A\": [{\n\"B\": 1,\n\"B\": \"HERE\"}]}", "(at /A/0/B"},
		"JSON depth":             {strings.Repeat(`{"A":`, 200) + "1" + strings.Repeat("}", 200), "nested"},
		"YAML depth":             {strings.Repeat("[", 200) + strings.Repeat("]", 200), "nested"},
		"empty":                  {"", "unsupported structure"},
		"size":                   {strings.Repeat(" ", MaxBytes+1), "may not exceed"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Decode([]byte(tc.source))
			requireFault(t, err, tc.source, tc.want)
		})
	}
}

// numbered repeats a format with the numbers from 0.
func numbered(count int, format string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

func TestDecode_AliasBomb(t *testing.T) {
	source := "a1: &a1 [x]\n"
	for i := 2; i < 30; i++ {
		source += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9))
	}
	_, err := Decode([]byte(source))
	fault := requireFault(t, err, source, "too much data")
	assert.Regexp(t, fmt.Sprintf(`^/a%d/\d$`, fault.Line), fault.Path)
}

func TestDecode_TrailingCommas(t *testing.T) {
	document, err := Decode([]byte("{\n  \"A\": [\"b,]\",],\n}"))
	require.NoError(t, err)
	assert.Equal(t, map[string]any{"A": []any{"b,]"}}, document)
	for _, source := range []string{`{"A": ["b",}`, `{"A": [,]}`, `{"A": [1,], "B": ture}`, `{"A": [1,], "B": [1 2]}`} {
		_, err = Decode([]byte(source))
		assert.ErrorContains(t, err, "JSON not well-formed", source)
	}
}
