package all

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestActions_AreInTheReference(t *testing.T) {
	file, err := os.Open("../../tests/authorization/testdata/reference.json.gz")
	require.NoError(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	require.NoError(t, err)
	var reference map[string]json.RawMessage
	require.NoError(t, json.NewDecoder(unzipped).Decode(&reference))

	withoutAPI := []string{"execute-api:Invoke", "rds-db:connect"} // the file has only services with operations
	unknown := slices.DeleteFunc(Actions(), func(action string) bool {
		return reference[action] != nil || slices.Contains(withoutAPI, action)
	})
	assert.Empty(t, unknown, "list these in operationsWithoutAction, and their actions in actionsWithoutOperation")
}
