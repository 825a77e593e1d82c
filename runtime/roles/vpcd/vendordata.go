package vpcd

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/apiaccess"
	"github.com/mulgadc/spinifex/foundation/apinames"
)

const vendorDataPath = "vendor-data"

//go:embed vendordata.sh
var vendorScript string

// serveAPISettings responds to vendorDataPath and apiaccess.MetadataPath.
func (m *metadata) serveAPISettings(w http.ResponseWriter, path string) {
	var settings apiaccess.Document
	if m.network.api.Load() != nil && m.network.record.Load().DNSSupport {
		ca, err := m.guestCA()
		if err != nil {
			m.log.Warn("cannot provide the API CA certificate to a guest", "error", err)
			http.Error(w, "503 - Service Unavailable", http.StatusServiceUnavailable)
			return
		}
		settings = apiaccess.Document{URL: apinames.URL(m.region, m.base), Region: m.region, CA: string(ca)}
	}
	switch {
	case path == vendorDataPath:
		_, _ = io.WriteString(w, vendorData(settings))
	case settings.URL == "":
		http.Error(w, "404 - Not Found", http.StatusNotFound)
	default:
		_ = json.NewEncoder(w).Encode(settings) // the guest has gone
	}
}

// vendorData returns the script that points an instance's SDKs at the cloud, or undoes that if the settings are zero.
// It is a boot hook, because user data would replace the lists of a cloud-config.
func vendorData(s apiaccess.Document) string {
	// None of the values can contain a quote.
	values := fmt.Sprintf("endpoint='%s'\nregion='%s'\nca='%s'\n", s.URL, s.Region, strings.TrimSpace(s.CA))
	return "#cloud-boothook\n#!/bin/sh\n" + values + vendorScript
}
