package awsgw

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	consoleingress "github.com/mulgadc/spinifex/ingress/console"
)

// ConsoleLink asks the gateway for a URL that signs a browser in once, as the owner of the client's key.
func (c ClientConfig) ConsoleLink(ctx context.Context) (string, error) {
	proof, err := c.proof()
	if err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	if c.CAFile != "" {
		ca, err := os.ReadFile(c.CAFile)
		if err != nil {
			return "", err
		}
		roots.AppendCertsFromPEM(ca)
	}
	client := http.Client{
		Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
	}
	page := c.Endpoint + consoleingress.Path
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, page+"api/CreateLink", bytes.NewReader(proof))
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("the gateway is not responding; run spinifex up: %w", err)
	}
	defer response.Body.Close()
	var answer struct{ Link, Message string }
	if json.NewDecoder(response.Body).Decode(&answer) != nil || answer.Link == "" {
		return "", fmt.Errorf("%s returned %s: %s", page, response.Status, answer.Message)
	}
	return page + "#link=" + answer.Link, nil // a fragment reaches no server's log
}

func (c ClientConfig) proof() ([]byte, error) {
	text, err := os.ReadFile(c.CredentialsFile)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, "=")
		values[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return json.Marshal(consoleingress.Proof{AccessKeyID: values["aws_access_key_id"], SecretAccessKey: values["aws_secret_access_key"]})
}
