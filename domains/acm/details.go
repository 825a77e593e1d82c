package acm

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/acm"
)

// shownAlgorithm spells a key algorithm as responses do ("RSA-2048"). Requests use an underscore.
func shownAlgorithm(algorithm string) *string { return new(strings.ReplaceAll(algorithm, "_", "-")) }

// signatureAlgorithmOf returns a name such as "SHA256WITHRSA".
func signatureAlgorithmOf(leaf *x509.Certificate) string {
	name := leaf.SignatureAlgorithm.String()
	if hash, ok := strings.CutPrefix(name, "ECDSA-"); ok {
		return hash + "WITHECDSA"
	}
	return strings.ToUpper(strings.NewReplacer("-RSAPSS", "WITHRSAANDMGF1", "-", "WITH").Replace(name))
}

// subjectOf lists the attributes of the subject in the certificate's order. pkix.Name.String would reorder them.
func subjectOf(leaf *x509.Certificate) string {
	var parts []string
	for _, attribute := range leaf.Subject.Names {
		parts = append(parts, pkix.RDNSequence{{attribute}}.String())
	}
	return strings.Join(parts, ",")
}

// issuerOf returns the issuer's organization, or its common name if it has none.
func issuerOf(leaf *x509.Certificate) string {
	return cmp.Or(cmp.Or(leaf.Issuer.Organization...), leaf.Issuer.CommonName)
}

// extendedUsages reads the extension itself, because the parsed certificate drops the OIDs of well-known usages.
func extendedUsages(leaf *x509.Certificate) []api.ExtendedKeyUsage {
	at := slices.IndexFunc(leaf.Extensions, func(e pkix.Extension) bool { return e.Id.String() == "2.5.29.37" })
	if at < 0 {
		return nil
	}
	var oids []asn1.ObjectIdentifier
	_, _ = asn1.Unmarshal(leaf.Extensions[at].Value, &oids) // x509.ParseCertificate has validated it
	names := map[string]string{
		"2.5.29.37.0":       api.ExtendedKeyUsageNameANY,
		"1.3.6.1.5.5.7.3.1": api.ExtendedKeyUsageNameTlsWebServerAuthentication,
		"1.3.6.1.5.5.7.3.2": api.ExtendedKeyUsageNameTlsWebClientAuthentication,
		"1.3.6.1.5.5.7.3.3": api.ExtendedKeyUsageNameCodeSigning,
		"1.3.6.1.5.5.7.3.4": api.ExtendedKeyUsageNameEmailProtection,
		"1.3.6.1.5.5.7.3.5": api.ExtendedKeyUsageNameIpsecEndSystem,
		"1.3.6.1.5.5.7.3.6": api.ExtendedKeyUsageNameIpsecTunnel,
		"1.3.6.1.5.5.7.3.7": api.ExtendedKeyUsageNameIpsecUser,
		"1.3.6.1.5.5.7.3.8": api.ExtendedKeyUsageNameTimeStamping,
		"1.3.6.1.5.5.7.3.9": api.ExtendedKeyUsageNameOcspSigning,
	}
	var usages []api.ExtendedKeyUsage
	for _, oid := range oids {
		name := cmp.Or(names[oid.String()], api.ExtendedKeyUsageNameCustom)
		usages = append(usages, api.ExtendedKeyUsage{Name: &name, OID: new(oid.String())})
	}
	return usages
}
