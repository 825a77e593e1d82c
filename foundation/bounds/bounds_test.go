package bounds

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func TestRegexp_Size(t *testing.T) {
	_, err := Regexp(`^([a-z0-9]{1,63}\.){1,10}.{0,1000}$`)
	require.NoError(t, err)
	for _, source := range []string{strings.Repeat(`.{1000}`, 26), strings.Repeat(`\pL`, 10_000)} {
		_, err = Regexp(source)
		assert.ErrorIs(t, err, ErrRegexpSize)
	}
}

func TestJSONValues_SkipsStrings(t *testing.T) {
	assert.Equal(t, 5, JSONValues([]byte(`{"a":"\",[{\\","b":[1,2]}`)))
}

func TestCheckYAML(t *testing.T) {
	check := func(text string) error {
		var root yaml.Node
		require.NoError(t, yaml.Unmarshal([]byte(text), &root))
		return CheckYAML(&root)
	}
	assert.NoError(t, check("a: &x {a: 1}\nb: *x"))
	assert.ErrorContains(t, check("a: {b, b}"), "repeated")
	assert.ErrorContains(t, check("a: &x [*x]"), "too many")
}

func TestBudget_Shares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(30)
		reserve := func(owner string, bytes int64) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return b.Reserve(ctx, owner, bytes)
		}
		busy, err := reserve("busy", 1000)
		require.NoError(t, err)
		_, err = reserve("busy", 1)
		require.Error(t, err, "beyond the share")
		quiet, err := reserve("quiet", 10)
		require.NoError(t, err)
		_, err = reserve("third", 1)
		require.Error(t, err, "beyond the total")

		time.AfterFunc(time.Millisecond, busy)
		third, err := reserve("third", 20)
		require.NoError(t, err)
		busy()
		quiet()
		third()
		assert.Empty(t, b.owners)
	})
}

func TestUnmarshalYAML_RepeatedText(t *testing.T) {
	head := "- &a " + strings.Repeat("x", 100<<10) + "\n"
	for _, item := range []string{"- *a\n", "- {*a : 1}\n"} {
		require.NoError(t, UnmarshalYAML([]byte(head+strings.Repeat(item, 50)), new(any)))
		assert.ErrorContains(t, UnmarshalYAML([]byte(head+strings.Repeat(item, 100)), new(any)), "aliases expand")
	}
}
