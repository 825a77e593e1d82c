package supervisor

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNewClient_ImageLacksTheUser(t *testing.T) {
	var log strings.Builder
	server := &account{name: "postgres", uid: 101, gid: 102, log: &log}
	client, err := server.newClient("no-such-user")
	require.NoError(t, err)
	assert.Same(t, server, client)
	assert.Contains(t, log.String(), "the image lacks the user no-such-user")
}

func TestRender_OnlyRootAndTheClientAreAdmin(t *testing.T) {
	for _, name := range []string{clientUser, "postgres"} {
		p := &postgres{client: &account{name: name}, major: 17}
		files := p.render(&Config{}, nil)
		assert.Equal(t, "admin root rdsadmin\nadmin "+name+" rdsadmin\n", files["pg_ident.conf"])
	}
}
