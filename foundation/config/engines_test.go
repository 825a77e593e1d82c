package config

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSetKubernetesReleases(t *testing.T) {
	digest := strings.Repeat("ab", 32)
	text := "1.34.13, 1.36.1/support=2027-08-02"
	for _, name := range strings.Fields("kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy") {
		text += "\n1.36.1/amd64/" + name + "=" + digest
	}
	var c Config
	require.NoError(t, setKubernetesReleases(&c, text))
	require.Len(t, c.EKS.Releases, 2)
	assert.Equal(t, "1.34.13", c.EKS.Releases[0].Version)
	assert.Equal(t, digest, c.EKS.Releases[1].Digests["amd64/kubelet"])
	assert.Equal(t, "2027-08-02", c.EKS.Releases[1].SupportEnd.Format(time.DateOnly))

	for _, bad := range []string{
		"1.35", "v1.35.2", "1.32.9", "1.35.2/../x", "1.35.1 1.35.2", "1.35.2/support=soon", "1.35.2/amd64/kubelet=ab",
		"1.35.2/amd64/kubelet=" + digest,
	} {
		err := setKubernetesReleases(&c, bad)
		require.Error(t, err, bad)
		assert.Regexp(t, "expected (VERSION|one patch version|a date|the digests)", err.Error(), bad)
	}
}

func TestSetDefaultVersions(t *testing.T) {
	var c Config
	require.NoError(t, setDefaultVersions(&c, "postgres:17, mariadb:11.8"))
	assert.Equal(t, map[string]string{"postgres": "17", "mariadb": "11.8"}, c.RDS.DefaultVersions)
	for _, bad := range []string{"17", "mysql:8", "postgres:", "postgres:15,postgres:17"} {
		assert.ErrorContains(t, setDefaultVersions(&c, bad), "expected", bad)
	}
}
