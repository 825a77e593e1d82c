package dnsserver

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// place is where a client is.
type place struct {
	geo   dnsapi.Geo
	point dnsapi.Point
}

// Locations says where networks are, for geolocation, geoproximity and latency routing. The zero value knows none.
type Locations struct {
	networks prefixTable[place]
	home     place
}

func (l *Locations) find(addr netip.Addr) place {
	if p, ok := l.networks.find(addr); ok {
		return p
	}
	return l.home
}

// ParseLocations reads a CSV table with a header, in the forms that spreadsheets save (see readLocationTable). The
// column network is required; continent, country, subdivision, latitude, longitude and region are optional. Other
// clients are in no country, and as near as the home region.
func ParseLocations(text, homeRegion string) (*Locations, error) {
	l := &Locations{}
	l.home.point, _ = dnsapi.RegionPoint(homeRegion)
	networks := map[netip.Prefix]place{}
	err := readLocationTable(text, func(header, row []string) error { return l.addRow(networks, header, row) })
	if err != nil {
		return nil, err
	}
	l.networks = newPrefixTable(networks)
	return l, nil
}

func (l *Locations) addRow(networks map[netip.Prefix]place, header, row []string) error {
	cell := func(column string) string {
		if i := slices.Index(header, column); i >= 0 && i < len(row) {
			return strings.ToUpper(row[i])
		}
		return ""
	}
	// Degrees have no thousands, so a comma is a decimal comma.
	degrees := strings.NewReplacer(",", ".", "\u2212", "-")
	p := l.home
	p.geo = dnsapi.Geo{Continent: cell("continent"), Country: cell("country"), Subdivision: cell("subdivision")}
	at := dnsapi.Proximity{
		Region:    strings.ToLower(cell("region")),
		Latitude:  degrees.Replace(cell("latitude")),
		Longitude: degrees.Replace(cell("longitude")),
	}
	onEarth := true
	if at != (dnsapi.Proximity{}) {
		p.point, onEarth = at.Point()
	}
	network, err := netip.ParsePrefix(cell("network"))
	_, twice := networks[network.Masked()]
	switch {
	case len(row) > len(header):
		return fmt.Errorf("%d fields for %d columns", len(row), len(header))
	case err != nil || twice:
		return fmt.Errorf("network %q: expected a range such as 192.0.2.0/24, each once", cell("network"))
	case p.geo.Continent != "" && !slices.Contains(dnsapi.Continents(), p.geo.Continent):
		return fmt.Errorf("continent %q: expected one of %v", p.geo.Continent, dnsapi.Continents())
	case p.geo.Country != "" && len(p.geo.Country) != 2:
		return fmt.Errorf("country %q: expected a two-letter code", p.geo.Country)
	case !onEarth || at.Region != "" && at.Latitude+at.Longitude != "":
		return errors.New("expected either an AWS region, or latitude and longitude in degrees")
	}
	networks[network.Masked()] = p
	return nil
}
