package controlplane

import (
	"errors"
	"os"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/foundation/privatefile"
)

const apiURL = "https://127.0.0.1"

// writeCredentials writes the files that no Config changes.
func writeCredentials(keys *pki.Keys) (err error) {
	issue := func(authority pki.Pair, user string, groups ...string) pki.Pair {
		pair, failed := authority.Issue(pki.Subject{User: user, Groups: groups})
		err = errors.Join(err, failed)
		return pair
	}
	ca := keys.CA.Certificate
	for path, content := range map[string][]byte{
		storeKeyFile: keys.Store, signingKeyFile: []byte(keys.ServiceAccounts), auditFile: []byte(auditPolicy),
		caFile: []byte(ca), caKeyFile: []byte(keys.CA.Key), proxyCAFile: []byte(keys.FrontProxy.Certificate),

		kubeletFile:      bundle(issue(keys.CA, "kube-apiserver-kubelet-client", "system:masters")),
		proxyFile:        bundle(issue(keys.FrontProxy, proxyUser)),
		controllersFile:  pki.Kubeconfig(apiURL, ca, issue(keys.CA, "system:kube-controller-manager")),
		schedulerFile:    pki.Kubeconfig(apiURL, ca, issue(keys.CA, "system:kube-scheduler")),
		authenticateFile: pki.Kubeconfig("https://"+hookAddress()+"/authenticate", ca, pki.Pair{}),
		authorizeFile:    pki.Kubeconfig("https://"+hookAddress()+"/authorize", ca, pki.Pair{}),
	} {
		err = errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	return err
}

func bundle(p pki.Pair) []byte { return []byte(p.Certificate + p.Key) }

func (c *Config) servingHosts() []string {
	return slices.Concat(c.Hosts, []string{
		c.Address.String(), c.Services.Masked().Addr().Next().String(), "127.0.0.1", "localhost",
		"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local",
	})
}

// writeServing replaces the API server's certificate, which it reloads by itself.
func writeServing(keys *pki.Keys, c *Config) error {
	pair, err := keys.CA.Issue(pki.Subject{User: "kube-apiserver", Hosts: c.servingHosts()})
	if err != nil {
		return err
	}
	return privatefile.Write(servingFile, bundle(pair))
}
