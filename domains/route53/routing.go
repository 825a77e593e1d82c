package route53

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

var countryPattern = regexp.MustCompile(`^([A-Z]{2}|\*)$`)

func decodeRouting(rr *api.ResourceRecordSet) dnsapi.Routing {
	geo, near, cidr := value(rr.GeoLocation), value(rr.GeoProximityLocation), value(rr.CidrRoutingConfig)
	return dnsapi.Routing{
		HealthCheck: value(rr.HealthCheckId), Failover: value(rr.Failover), Region: value(rr.Region),
		Geo: dnsapi.Geo{
			Continent: value(geo.ContinentCode), Country: value(geo.CountryCode),
			Subdivision: value(geo.SubdivisionCode),
		},
		Proximity: dnsapi.Proximity{
			Region: value(near.AWSRegion), Bias: value(near.Bias),
			Latitude: value(value(near.Coordinates).Latitude), Longitude: value(value(near.Coordinates).Longitude),
		},
		CIDR: dnsapi.CIDR{Collection: value(cidr.CollectionId), Location: value(cidr.LocationName)},
	}
}

func encodeRouting(r *dnsapi.Routing, rr *api.ResourceRecordSet) {
	rr.HealthCheckId = resource.Optional(r.HealthCheck)
	rr.Failover, rr.Region = resource.Optional(r.Failover), resource.Optional(r.Region)
	if g := r.Geo; g != (dnsapi.Geo{}) {
		rr.GeoLocation = &api.GeoLocation{
			ContinentCode: resource.Optional(g.Continent), CountryCode: resource.Optional(g.Country),
			SubdivisionCode: resource.Optional(g.Subdivision),
		}
	}
	if p := r.Proximity; p != (dnsapi.Proximity{}) {
		rr.GeoProximityLocation = &api.GeoProximityLocation{AWSRegion: resource.Optional(p.Region), Bias: &p.Bias}
		if p.Region == "" {
			rr.GeoProximityLocation.Coordinates = &api.Coordinates{Latitude: &p.Latitude, Longitude: &p.Longitude}
		}
	}
	if c := r.CIDR; c.Collection != "" {
		rr.CidrRoutingConfig = &api.CidrRoutingConfig{CollectionId: &c.Collection, LocationName: &c.Location}
	}
}

// routingFault says what is wrong with the members of a routing policy, "" if nothing is.
func routingFault(rr *api.ResourceRecordSet) string {
	r := decodeRouting(rr)
	_, knownRegion := dnsapi.RegionPoint(r.Region)
	_, onEarth := r.Proximity.Point()
	switch near := rr.GeoProximityLocation; {
	case rr.Failover != nil && r.Failover != dnsapi.Primary && r.Failover != dnsapi.Secondary:
		return "Failover is not one of [PRIMARY, SECONDARY]"
	case rr.Region != nil && !knownRegion:
		return "Region is not an AWS region"
	case rr.GeoLocation != nil && !validGeo(r.Geo):
		return fmt.Sprintf("GeoLocation needs either a ContinentCode of %v, or a CountryCode of two capital letters "+
			"or '*'; a SubdivisionCode needs a country", dnsapi.Continents())
	case value(near).LocalZoneGroup != nil:
		return "LocalZoneGroup is not supported; use Coordinates"
	case near != nil && (!onEarth || near.AWSRegion != nil && near.Coordinates != nil):
		return "GeoProximityLocation needs either an AWSRegion, or Coordinates within 90 and 180 degrees"
	case rr.CidrRoutingConfig != nil && (r.CIDR.Collection == "" || r.CIDR.Location == ""):
		return "CidrRoutingConfig needs CollectionId and LocationName"
	}
	return ""
}

func validGeo(g dnsapi.Geo) bool {
	if g.Continent != "" {
		return g.Country == "" && g.Subdivision == "" && slices.Contains(dnsapi.Continents(), g.Continent)
	}
	return countryPattern.MatchString(g.Country) && g.Subdivision == strings.ToUpper(g.Subdivision) &&
		(g.Country != dnsapi.Anywhere || g.Subdivision == "")
}

// checkPlace keeps the sets of one policy apart: each role, region and location is there once.
func (e *evaluation) checkPlace(s *recordSet, group []recordSet) {
	own := s.Routing
	if own.Policy() == "" {
		return
	}
	for _, other := range group {
		theirs := other.Routing
		theirs.HealthCheck = own.HealthCheck
		why := ""
		switch {
		case other.SetID == s.SetID || theirs.Policy() != own.Policy():
		case theirs == own:
			why = "has the same " + own.Policy() + " settings"
		case theirs.CIDR.Collection != own.CIDR.Collection:
			why = "uses another CIDR collection"
		}
		if why != "" {
			e.faults.addf("RRSet with DNS name %s, type %s, SetIdentifier %s cannot be created because the RRSet "+
				"with SetIdentifier %s %s.", s.Name, s.Type, s.SetID, other.SetID, why)
		}
	}
}
