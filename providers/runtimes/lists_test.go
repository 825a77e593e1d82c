package runtimes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

func TestDescribe_BuiltInLists(t *testing.T) {
	store := NewStore(Options{})
	all, err := store.Describe()
	require.NoError(t, err)
	require.Len(t, all, len(Buildable())-2)
	for _, d := range all {
		assert.NotZero(t, d.Pinned, d.Name)
		const summary = `^(python|node\S+) \d+\.\d+\.\d+, .*(boto3|client-s3) [\d.]+$|^(openjdk|qemu\S+) [\d.]+$`
		assert.Regexp(t, summary, d.Summary)
		assert.Equal(t, Key(d.Name), store.Key(d.Name))
	}
}

func TestDescribe_OperatorsLists(t *testing.T) {
	const name = "python3.14"
	line := "conda all noarch/python-3.14.99-h0_0.conda sha256:" + strings.Repeat("0", 64) + "\n"
	storeWith := func(text string) *Store {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".txt"), []byte(text), 0o600))
		return NewStore(Options{Settings: config.Lambda{RuntimePins: dir}})
	}
	newer := storeWith("# Written on 2999-01-01.\n" + line)
	all, err := newer.Describe()
	require.NoError(t, err)
	at := slices.IndexFunc(all, func(d Description) bool { return d.Name == name })
	assert.Equal(t, "python 3.14.99", all[at].Summary)
	assert.NotEqual(t, Key(name), newer.Key(name))
	assert.Equal(t, Key("python3.13"), newer.Key("python3.13"))
	assert.Equal(t, Key(name), storeWith("# Written on 2001-01-01.\n"+line).Key(name))

	for problem, store := range map[string]*Store{
		"txt:1: expected": storeWith(line),
		"txt:2: expected": storeWith("# Written on 2999-01-01.\n" + line[:70]),
		"has no packages": storeWith("# Written on 2999-01-01.\n"),
		"no such file":    NewStore(Options{Settings: config.Lambda{RuntimePins: filepath.Join(t.TempDir(), "none")}}),
	} {
		_, err := store.GetOn(t.Context(), name, "", nil)
		assert.ErrorContains(t, err, problem)
	}
}

func TestPins_NodeHasServiceClients(t *testing.T) {
	var targets []string
	for _, p := range readPins(nodejs) {
		targets = append(targets, strings.TrimPrefix(p.target, "node_modules/@aws-sdk/"))
	}
	assert.Subset(t, targets, []string{"client-dynamodb", "client-dynamodb-streams", "lib-dynamodb", "util-dynamodb"})
	assert.Subset(t, targets, []string{"client-pipes", "client-api-gateway", "middleware-sdk-api-gateway"})
}

func TestGetOn_KeepsPreparedBuildOfEarlierRelease(t *testing.T) {
	const name = "nodejs22.x"
	cache := image.NewCache(t.TempDir())
	store := NewStore(Options{Cache: cache, Used: func(string) {}})
	install := func(key string) {
		_, err := cache.Install(t.Context(), key, func(root string) error { return os.Mkdir(root, 0o755) })
		require.NoError(t, err)
	}
	selected, err := selectPins("", name)
	require.NoError(t, err)
	install(selected.earlierKey)
	assert.Equal(t, Key(name), store.Key(name), "a build that was not prepared is replaced")

	require.NoError(t, cache.Pin(selected.earlierKey))
	require.Contains(t, store.Installed(), name)
	got, err := store.GetOn(t.Context(), name, "base", nil)
	require.NoError(t, err)
	assert.Equal(t, selected.earlierKey, got.Key)
	assert.Equal(t, Key(name), store.Latest().Key(name))

	install(Key(name))
	assert.Equal(t, Key(name), store.Key(name))
}
