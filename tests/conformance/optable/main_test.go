package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestPagesAreCurrent(t *testing.T) {
	pages, err := render("../../../docs")
	require.NoError(t, err)
	require.Len(t, pages, 2)
	for path, want := range pages {
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, want, string(got), "%s: run make generate", path)
	}
}

func TestOperationBlocks(t *testing.T) {
	got, err := operationBlocks([]aws.Operation{
		{Service: "sts", Name: "GetCallerIdentity"},
		{Service: "bedrock", Name: "Converse"},
		{Service: "sts", Name: "AssumeRole"},
		{Service: "ec2", Name: "CreateVpc"},
	})
	require.NoError(t, err)
	assert.Contains(t, got["summary"], "| [STS](#sts) | 2 of 11 |\n")
	assert.Contains(t, got["summary"], "| [Bedrock Runtime](#bedrock-runtime) | 1 of ")
	assert.Contains(t, got["sts"], "Served operations (2)</summary>AssumeRole, GetCallerIdentity<")
	assert.Contains(t, got["sts"], "Rejected operations (9)</summary>AssumeRoleWithSAML, ")
	assert.Regexp(t, `The other \d+ operations are rejected`, got["ec2"])

	_, err = operationBlocks([]aws.Operation{{Service: "sts", Name: "Nothing"}})
	require.ErrorContains(t, err, "Nothing")
}

func TestReplace(t *testing.T) {
	const a = "<!-- a: written by make generate -->\n"
	const b = "<!-- b: written by make generate -->\n"
	got, err := replace("before\n"+a+"old\n"+end+"notes\n"+b+end, blocks{"a": "one\n", "b": "two\n"})
	require.NoError(t, err)
	assert.Equal(t, "before\n"+a+"one\n"+end+"notes\n"+b+"two\n"+end, got)

	for _, page := range []string{"no comments", a + "notes\n" + b + end} {
		_, err = replace(page, blocks{"a": "one\n"})
		assert.ErrorContains(t, err, "add the lines", page)
	}
}
