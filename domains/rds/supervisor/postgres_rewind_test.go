package supervisor

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckRecoveryStart(t *testing.T) {
	const label = "START WAL LOCATION: 1/50000D8 (file 000000010000000100000005)\nCHECKPOINT LOCATION: 1/6000060\n"
	for name, test := range map[string]struct{ label, segment, wantErr string }{
		"not rewound":          {"", "000000010000000100000006", ""},
		"segment present":      {label, "000000010000000100000005", ""},
		"on the next timeline": {label, "000000020000000100000005", ""},
		"segment removed":      {label, "000000010000000100000006", "no longer has the WAL from 1/50000D8"},
		"only a backup's note": {label, "000000010000000100000005.000000D8.backup", "no longer has"},
		"damaged label":        {"START", "000000010000000100000005", "parse backup_label"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.Mkdir(dir+"/pg_wal", 0o700))
			require.NoError(t, os.WriteFile(dir+"/pg_wal/"+test.segment, nil, 0o600))
			if test.label != "" {
				require.NoError(t, os.WriteFile(dir+"/backup_label", []byte(test.label), 0o600))
			}
			if err := checkRecoveryStart(dir); test.wantErr == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, test.wantErr)
			}
		})
	}
}
