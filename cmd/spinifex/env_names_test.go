package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNoProxyWith(t *testing.T) {
	for environ, want := range map[string]string{
		"NO_PROXY=a":    "",
		"HTTPS_PROXY=p": ".cloud.example",
		"https_proxy=p no_proxy=a,b NO_PROXY=b,.cloud.example": "a,b,.cloud.example",
		"https_proxy=p no_proxy=*":                             "*",
	} {
		assert.Equal(t, want, noProxyWith(strings.Fields(environ), "cloud.example"), environ)
	}
}
