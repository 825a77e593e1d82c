package route53

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/miekg/dns"

	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

var (
	// agePattern is the time stamp that Windows Server's exports have after an owner name.
	agePattern    = regexp.MustCompile(`(?m)^(\S*[ \t]+)\[AGE:\d+\]`)
	escapePattern = regexp.MustCompile(`\\(\d{3}|.)`)
)

// zoneFile is what a BIND zone file holds.
type zoneFile struct {
	sets []recordSet
	// notes say what was left out or adjusted.
	notes faults
}

// parseZoneFile reads a file in the format of RFC 1035. origin is the zone's canonical name.
func parseZoneFile(origin string, file []byte) (*zoneFile, error) {
	const noTTL = math.MaxUint32
	parser := dns.NewZoneParser(strings.NewReader(zoneText(file)), presentationName(origin), "")
	parser.SetDefaultTTL(noTTL)
	out, index, seen := &zoneFile{}, map[setKey]int{}, map[string]bool{}
	defaultTTL, count := uint32(zoneTTL), 0
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		h := rr.Header()
		if soa, ok := rr.(*dns.SOA); ok {
			defaultTTL = soa.Minttl // as BIND does without $TTL
		}
		if h.Ttl == noTTL {
			h.Ttl = defaultTTL
		}
		name, p := changedName(actionCreate, octalEscapes(h.Name))
		p = cmp.Or(p, checkASCII(targetOf(rr)))
		set := recordSet{Name: name, Type: dns.Type(h.Rrtype).String(), TTL: new(int64(h.Ttl))}
		switch count++; {
		case p != nil:
			return nil, errors.New(p.String())
		case len(out.sets) > maxSets || count > 20*maxSets: // $GENERATE makes many of few lines
			return nil, fmt.Errorf("the limit is %d record sets per zone and %d records per file", maxSets, 20*maxSets)
		case onlyApex(origin, []recordSet{set}):
			out.notes.addf("skipped the apex %s: the hosted zone has its own", set.Type)
			continue
		case slices.Contains([]string{"RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY"}, set.Type):
			out.notes.addf("skipped the %s records: the cloud signs with its own keys", set.Type)
			continue
		case h.Class != dns.ClassINET || !knownType(set.Type):
			return nil, fmt.Errorf("%s %s %s: Route 53 supports class IN and the types %s",
				h.Name, dns.Class(h.Class), set.Type, strings.Join(api.RRTypeValues(), " "))
		}
		i, known := index[set.key()]
		if !known {
			i, index[set.key()] = len(out.sets), len(out.sets)
			out.sets = append(out.sets, set)
		}
		if ttl := out.sets[i].TTL; *ttl != *set.TTL {
			*ttl = min(*ttl, *set.TTL)
			out.notes.addf("%s %s has several TTLs: using the lowest", name, set.Type)
		}
		data := octalEscapes(valueOf(rr))
		if foldsCase(set.Type) {
			data = strings.ToLower(data)
		}
		if line := name + " " + set.Type + " " + data; !seen[line] {
			seen[line], out.sets[i].Values = true, append(out.sets[i].Values, data)
		}
	}
	if count == 0 && parser.Err() == nil {
		return nil, errors.New("the file has no records")
	}
	sortSets(out.sets)
	return out, parser.Err()
}

// targetOf returns the name that a record points to, as the file has it; "" if it has none.
func targetOf(rr dns.RR) string {
	if typ := dns.Type(rr.Header().Rrtype).String(); !foldsCase(typ) || typ == typeSOA {
		return ""
	}
	return dns.Field(rr, dns.NumField(rr))
}

// zoneText undoes what editors and Windows add: byte order marks, UTF-16, other line ends.
func zoneText(file []byte) string {
	text := string(file)
	for mark, order := range map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian} {
		if bytes.HasPrefix(file, []byte(mark)) {
			units := make([]uint16, len(file)/2)
			for i := range units {
				units[i] = order.Uint16(file[2*i:])
			}
			text = string(utf16.Decode(units))
		}
	}
	text = strings.TrimSuffix(strings.TrimPrefix(text, "\uFEFF"), "\x1a")
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return agePattern.ReplaceAllString(text, "$1") + "\n"
}

// octalEscapes rewrites the escapes of a zone file, which are decimal, as Route 53's.
func octalEscapes(s string) string {
	return escapePattern.ReplaceAllStringFunc(s, func(escape string) string {
		if n, err := strconv.Atoi(escape[1:]); err == nil && len(escape) == len(`\ddd`) {
			return fmt.Sprintf(`\%03o`, n)
		}
		if escape[1] == '"' || escape[1] == '\\' {
			return escape
		}
		return fmt.Sprintf(`\%03o`, escape[1]) + escape[2:]
	})
}
