package ecr

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLocate_AccountInHost(t *testing.T) {
	for host, want := range map[string]string{
		"000000000002.dkr.ecr.us-east-1.amazonaws.com": "000000000002",
		"localhost:9999": "000000000001",
	} {
		x := &exchange{r: &http.Request{Host: host}, caller: "000000000001"}
		account, name := x.locate("team/app")
		assert.Equal(t, want, account)
		assert.Equal(t, "team/app", name)
	}
}
