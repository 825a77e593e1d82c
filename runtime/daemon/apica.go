package daemon

import (
	"fmt"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/apinames"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
)

// APICertificate is the certificate (PEM) that clients of the cloud's API are to trust. It needs no cloud that runs.
func APICertificate(cfg *config.Config) ([]byte, error) {
	sealer, err := seal.Load(cfg.Node.SealingKey)
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	}
	ca, err := apiCA(sealer)
	if err != nil {
		return nil, err
	}
	return ca.Certificate(), nil
}

// apiCA is the authority that certifies the gateways. It comes from the sealing key, which every gateway has, so that it is the
// same on all of them, with or without a cluster, and after a restore. The nodes' own authority is not for this: a gateway on a
// host of its own must not have its key.
func apiCA(sealer *seal.Sealer) (*pki.CA, error) {
	secret, err := sealer.Derive("api certificate authority")
	if err != nil {
		return nil, err
	}
	return pki.DeriveCA("Spinifex cloud "+sealer.KeyID(), secret)
}

// apiNames are the names under which clients reach this node's gateway.
func apiNames(cfg *config.Config) []string {
	names := []string{"localhost", cfg.Node.Name, "*." + cfg.AWS.Region + "." + cfg.DNS.BaseDomain, issuerHost(cfg)}
	return withBuckets(append(names, cfg.AWSGW.Names...), s3Domains(cfg))
}

// endpointNames are what guests call VPC endpoints.
func endpointNames(cfg *config.Config) []string {
	region, base := cfg.AWS.Region, cfg.DNS.BaseDomain
	names := []string{"*." + region + "." + base, issuerHost(cfg)}
	for _, domain := range apinames.AmazonDomains() {
		names = append(names, "*."+domain)
	}
	for _, service := range ec2api.EndpointServices(region, serviceNames()) {
		names = append(names, service.Host, "*."+service.Label+"."+region+".vpce."+base)
	}
	return withBuckets(names, s3GuestDomains(cfg))
}
