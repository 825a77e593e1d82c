package dev

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/forksafe"
)

var (
	// awsVariables are the prefixes of variables that may select credentials, an account or an endpoint. SDKs keep
	// adding such variables, so all are removed except the preferences.
	awsVariables = []string{
		"AWS_", "AMAZON_", "BOTO_", "CDK_DEFAULT_", "EC2_ACCESS_KEY=", "EC2_SECRET_KEY=", "EC2_SECURITY_TOKEN=",
		"EC2_URL=", "ECS_CONTAINER_METADATA_URI",
	}
	awsPreferences = []string{
		"AWS_PAGER=", "AWS_DEFAULT_OUTPUT=", "AWS_MAX_ATTEMPTS=", "AWS_RETRY_MODE=",
		"AWS_REQUEST_CHECKSUM_CALCULATION=", "AWS_RESPONSE_CHECKSUM_VALIDATION=",
	}
)

func withoutAWS(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		entry = strings.ToUpper(entry)
		return hasAnyPrefix(entry, awsVariables) && !hasAnyPrefix(entry, awsPreferences)
	})
}

// Variables returns the variables that any client on this host needs.
func (s Settings) Variables() map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL":      s.LocalURL,
		"AWS_ACCESS_KEY_ID":     s.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY": s.SecretAccessKey,
		"AWS_REGION":            s.Region,
		"AWS_DEFAULT_REGION":    s.Region,
	}
}

// prepareClients writes the files that stand in for ~/.aws, and returns the environment of scripts and the command.
// Later entries override earlier ones.
func (s Settings) prepareClients(environ []string) ([]string, error) {
	endpoint, err := url.Parse(s.LocalURL)
	if err != nil {
		return nil, err
	}
	noProxy := cmp.Or(config.Lookup(environ, "no_proxy"), config.Lookup(environ, "NO_PROXY"))
	if noProxy != "*" {
		noProxy = strings.TrimPrefix(noProxy+",.localhost,"+endpoint.Hostname(), ",")
	}
	configFile := filepath.Join(s.RunDir, "config")
	keysFile := filepath.Join(s.RunDir, "credentials")
	binDir := filepath.Join(s.RunDir, "bin")
	clients := append(withoutAWS(environ),
		"AWS_CONFIG_FILE="+configFile,
		"AWS_SHARED_CREDENTIALS_FILE="+keysFile,
		"AWS_CREDENTIAL_PROFILES_FILE="+keysFile, // version 1 of the SDK for Java
		"BOTO_CONFIG="+os.DevNull,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_DISABLE_HOST_PREFIX_INJECTION=true", // a name such as sync-127.0.0.1 does not resolve
		"NO_PROXY="+noProxy,
		"no_proxy="+noProxy,
		"PATH="+binDir+":"+cmp.Or(config.Lookup(environ, "PATH"), "/usr/local/bin:/usr/bin:/bin"),
	)
	for name, value := range s.Variables() {
		clients = append(clients, name+"="+value)
	}
	profile := fmt.Appendf(nil, "[default]\nregion = %s\nendpoint_url = %s\n", s.Region, s.LocalURL)
	keys := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		s.AccessKeyID, s.SecretAccessKey)
	err = errors.Join(os.WriteFile(configFile, profile, 0o600), os.WriteFile(keysFile, keys, 0o600), wrapCLI(binDir))
	return clients, err
}

// wrapCLI does for all descendants what awsgw.Function does for a shell: some versions of the AWS CLI call Amazon
// unless the endpoint is on the command line.
func wrapCLI(dir string) error {
	cli, err := exec.LookPath("aws")
	if err != nil {
		return nil // it is not installed
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	quoted := "'" + strings.ReplaceAll(cli, "'", `'\''`) + "'"
	script := `#!/bin/sh
service=$(printf %s "$1" | tr a-z- A-Z_)
endpoint=$(printenv "AWS_ENDPOINT_URL_$service")
exec ` + quoted + ` --endpoint-url "${endpoint:-$AWS_ENDPOINT_URL}" "$@"` + "\n"
	return forksafe.WriteProgram(filepath.Join(dir, "aws"), []byte(script), 0o700)
}
