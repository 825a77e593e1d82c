package dnsserver

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

func TestParseLocations_SpreadsheetForms(t *testing.T) {
	const plain = "network,continent,country,subdivision,latitude,longitude,region\n" +
		"192.0.2.0/24,EU,DE,,52.5,13.4,\n2001:db8::/32,NA,US,CA,,,us-west-1\n"
	replace := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(replace(",", "\t"))
	require.NoError(t, err)
	california, _ := dnsapi.RegionPoint("us-west-1")
	for name, text := range map[string]string{
		"plain":              plain,
		"semicolons":         replace(",", ";"),
		"tabs":               replace(",", "\t"),
		"trailing separator": replace("\n", ",\n"),
		"CR line ends":       replace("\n", "\r"),
		"extra column":       replace("region\n", "region,Remarks\n", "4,\n", "4,,\"a; b,\nc\"\n"),
		"decimal commas":     replace(",", ";", "52.5", "52,5", "13.4", "13,4"),
		"separator hint":     "sep=;\n" + replace(",", ";"),
		"title":              "Our \"offices\", 2026\n,,\n" + plain,
		"UTF-16":             utf16,
	} {
		t.Run(name, func(t *testing.T) {
			l, err := ParseLocations(text, "us-east-1")
			require.NoError(t, err)
			assert.Equal(t,
				place{dnsapi.Geo{Continent: "EU", Country: "DE"}, dnsapi.Point{Latitude: 52.5, Longitude: 13.4}},
				l.find(netip.MustParseAddr("192.0.2.1")))
			assert.Equal(t,
				place{dnsapi.Geo{Continent: "NA", Country: "US", Subdivision: "CA"}, california},
				l.find(netip.MustParseAddr("2001:db8::1")))
		})
	}
}

func TestParseLocations_AmbiguousTables(t *testing.T) {
	for text, want := range map[string]string{
		"network,contry\n10.0.0.0/8,DE":                    `line 1: column "contry": name it "country"`,
		"network,lat,lon\n10.0.0.0/8,1,2":                  `column "lat"`,
		"network,country,Country\n10.0.0.0/8,DE,FR":        "appears twice",
		"title\n10.0.0.0/8\nnetwork\n":                     "line 2: column names are missing",
		"not a table":                                      "column names are missing",
		"title\nnetwork,latitude,longitude\n::/0,52,5,1,4": "line 3: 5 fields",
		"network,remarks\n::/0,\"open\n10.0.0.0/8,x":       "line 2: ",
	} {
		_, err := ParseLocations(text, "")
		assert.ErrorContains(t, err, want)
	}
}
