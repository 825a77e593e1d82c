package awsgw

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// Profile is the name of the profile in the files that WriteClientConfig writes.
const Profile = "spinifex"

// Function makes the AWS CLI use the gateway for every service, which its settings alone do not.
const Function = `aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }` + "\n"

// endpointKey begins the line of the file config that has the gateway's URL.
const endpointKey = "endpoint_url = "

// regionNotExported is the line of the file config that records ClientCredentials.RegionInProfileOnly, because
// "spinifex env" has no access to the store.
const regionNotExported = "# spinifex env does not export the region\n"

// ClientCredentials are what an AWS client needs to know.
type ClientCredentials struct {
	AccessKeyID, SecretAccessKey string
	Region                       string
	// Endpoint is the gateway's URL.
	Endpoint string
	// CA is the certificate (PEM) that a client is to trust over HTTPS.
	CA []byte
	// RegionInProfileOnly keeps Region out of the variables, where it would override that of any other profile.
	RegionInProfileOnly bool
}

// ClientConfig says where an AWS client finds it.
type ClientConfig struct {
	ConfigFile, CredentialsFile string // absolute paths
	Profile                     string
	Endpoint                    string
	CAFile                      string // "" where Endpoint needs none
	// NoProxy is the list of proxy exceptions to set; "" sets none.
	NoProxy string
	// Region is the region to export; "" exports none.
	Region string
}

// CAPath returns the file with the gateway's CA, whether or not Endpoint needs it.
func (c ClientConfig) CAPath() string { return filepath.Join(filepath.Dir(c.ConfigFile), "ca.pem") }

// WriteClientConfig writes the files config and credentials in dir, for an AWS client, and ca.pem for HTTPS, each
// whole and private to its owner, over what was there.
func WriteClientConfig(dir string, c ClientCredentials) (ClientConfig, error) {
	for _, value := range []string{c.AccessKeyID, c.SecretAccessKey, c.Region, c.Endpoint} {
		if value == "" || strings.ContainsAny(value, "\r\n\x00") {
			return ClientConfig{}, errors.New("write the AWS client's configuration: a value is missing or has more than one line")
		}
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return ClientConfig{}, fmt.Errorf("write the AWS client's configuration: %w", err)
	}
	files := clientConfig(dir, c.Endpoint)
	config := fmt.Sprintf("[profile %s]\nregion = %s\noutput = json\n"+endpointKey+"%s\n", Profile, c.Region, c.Endpoint)
	config += "disable_host_prefix_injection = true\n" // a name such as sync-127.0.0.1 does not resolve
	if c.RegionInProfileOnly {
		config += regionNotExported
	} else {
		files.Region = c.Region
	}
	texts := map[string]string{
		files.CredentialsFile: fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = %s\n", Profile, c.AccessKeyID, c.SecretAccessKey),
	}
	if files.CAFile != "" {
		config += "ca_bundle = " + files.CAFile + "\n"
	}
	if len(c.CA) > 0 {
		texts[files.CAPath()] = string(c.CA)
	}
	texts[files.ConfigFile] = config
	for path, text := range texts {
		if err := privatefile.Refresh(path, []byte(text)); err != nil {
			return ClientConfig{}, fmt.Errorf("write the AWS client's configuration %s: %w", path, err)
		}
	}
	return files, nil
}

func clientConfig(dir, endpoint string) ClientConfig {
	c := ClientConfig{
		ConfigFile: filepath.Join(dir, "config"), CredentialsFile: filepath.Join(dir, "credentials"), Profile: Profile, Endpoint: endpoint,
	}
	if strings.HasPrefix(endpoint, "https:") {
		c.CAFile = c.CAPath()
	}
	return c
}

// ReadClientConfig finds what WriteClientConfig has written in dir. An error that is fs.ErrNotExist: nothing.
func ReadClientConfig(dir string) (ClientConfig, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return ClientConfig{}, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "config"))
	if err != nil {
		return ClientConfig{}, err
	}
	var region string
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "region = "); ok {
			region = value
		}
		if endpoint, ok := strings.CutPrefix(strings.TrimSpace(line), endpointKey); ok {
			c := clientConfig(dir, endpoint)
			if !strings.Contains(string(text), regionNotExported) {
				c.Region = region
			}
			return c, nil
		}
	}
	return ClientConfig{},
		fmt.Errorf("%s has no endpoint: it is regenerated when the gateway starts", filepath.Join(dir, "config"))
}

// Exports are the lines for a shell that make AWS clients use the files and the gateway.
func (c ClientConfig) Exports() string { return ExportLines(c.Variables()) }

// ExportLines returns the lines that set variables in a shell.
func ExportLines(variables [][2]string) string {
	var b strings.Builder
	for _, v := range variables {
		fmt.Fprintf(&b, "export %s=%s\n", v[0], shellWord(v[1]))
	}
	return b.String()
}

// Variables are the names and values that Exports sets.
func (c ClientConfig) Variables() [][2]string {
	variables := [][2]string{
		{"AWS_CONFIG_FILE", c.ConfigFile}, {"AWS_SHARED_CREDENTIALS_FILE", c.CredentialsFile}, {"AWS_PROFILE", c.Profile}, {"AWS_ENDPOINT_URL", c.Endpoint},
	}
	if c.Region != "" { // for clients that do not read the profile's
		variables = append(variables, [2]string{"AWS_REGION", c.Region}, [2]string{"AWS_DEFAULT_REGION", c.Region})
	}
	if c.CAFile != "" { // for clients that do not read ca_bundle
		variables = append(variables, [2]string{"AWS_CA_BUNDLE", c.CAFile})
	}
	if c.NoProxy != "" {
		variables = append(variables, [2]string{"NO_PROXY", c.NoProxy}, [2]string{"no_proxy", c.NoProxy})
	}
	return variables
}

// Settings are the Variables by name.
func (c ClientConfig) Settings() map[string]string {
	settings := map[string]string{}
	for _, v := range c.Variables() {
		settings[v[0]] = v[1]
	}
	return settings
}

// shellWord quotes what a shell would take apart.
func shellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@%+=,"
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
