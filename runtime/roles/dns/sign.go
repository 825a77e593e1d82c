package dnsserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

const (
	// A signature is made for one day, and valid from clockSkew before it until signatureLife after its beginning.
	signatureDay  = 24 * time.Hour
	signatureLife = 8 * signatureDay
	clockSkew     = time.Hour
	// keptSignatures bounds the signatures that a zone remembers, for routed answers, which are not cached.
	keptSignatures = 1024
)

// signer signs the answers of one zone as they are made.
type signer struct {
	tag    uint16
	origin string // presentation form
	key    *ecdsa.PrivateKey
	// keys is the DNSKEY set, which comes with its signatures.
	keys, keySignatures []dns.RR

	mu   sync.Mutex
	kept map[[sha256.Size]byte]dns.RR // protected by mu
}

func newSigner(src *dnsapi.Zone, unseal func(sealed, zoneID string) ([]byte, error)) (*signer, error) {
	scalar, err := unseal(src.Signing.Sealed, src.ID)
	if err != nil {
		return nil, fmt.Errorf("unseal the zone-signing key: %w", err)
	}
	s := &signer{tag: src.Signing.Tag, origin: src.Name}
	if s.key, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar); err != nil {
		return nil, fmt.Errorf("read the zone-signing key: %w", err)
	}
	if s.keys, err = s.parse("DNSKEY", src.Signing.Keys); err != nil {
		return nil, err
	}
	s.keySignatures, err = s.parse("RRSIG", src.Signing.Signatures)
	return s, err
}

func (s *signer) parse(rtype string, values []string) (rrs []dns.RR, err error) {
	for _, value := range values {
		rr, err := dnsapi.ParseValue(rtype, value)
		if err != nil {
			return nil, err
		}
		rr.Header().Name, rr.Header().Ttl = s.origin, dnsapi.KeyTTL
		rrs = append(rrs, rr)
	}
	return rrs, nil
}

// sign returns a set with its signatures.
func (s *signer) sign(set []dns.RR) ([]dns.RR, error) {
	if set[0].Header().Rrtype == dns.TypeDNSKEY {
		return slices.Concat(set, s.keySignatures), nil
	}
	day := time.Now().Truncate(signatureDay)
	id := sha256.Sum256(fmt.Append(nil, day.Unix(), set))
	s.mu.Lock()
	kept := s.kept[id]
	s.mu.Unlock()
	if kept != nil {
		return append(slices.Clip(set), kept), nil
	}
	signature := &dns.RRSIG{
		Hdr: dns.RR_Header{Ttl: set[0].Header().Ttl}, Algorithm: dns.ECDSAP256SHA256,
		KeyTag: s.tag, SignerName: s.origin,
		Inception: uint32(day.Add(-clockSkew).Unix()), Expiration: uint32(day.Add(signatureLife).Unix()),
	}
	if err := signature.Sign(s.key, set); err != nil {
		return nil, fmt.Errorf("sign %s: %w", set[0].Header().Name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kept == nil || len(s.kept) >= keptSignatures {
		s.kept = map[[sha256.Size]byte]dns.RR{}
	}
	s.kept[id] = signature
	return append(slices.Clip(set), signature), nil
}

func (r *resolver) signs(z *zone) bool { return r.client.signed && z.signer != nil }

// signed adds the signatures to a set if the zone is signed and the client asks for them.
func (r *resolver) signed(z *zone, set []dns.RR) []dns.RR {
	if !r.signs(z) || len(set) == 0 {
		return set
	}
	set, err := z.signer.sign(set)
	if err != nil {
		r.resp.err = err
	}
	return set
}

// deny answers that a name lacks a type, or with a nil node that it does not exist. A signed zone proves both with one
// NSEC record at the name itself (compact denial, RFC 9824), so it needs no chain and cannot be walked.
func (r *resolver) deny(z *zone, n *node, q question) {
	r.resp.authority = r.signed(z, z.soa)
	if !r.signs(z) {
		if n == nil {
			r.resp.rcode = dns.RcodeNameError
		}
		return
	}
	types := []uint16{dns.TypeNXNAME}
	if n != nil {
		// Routing may have left this client without the type or the CNAME that others get.
		types = slices.DeleteFunc(z.typesAt(n), func(t uint16) bool { return t == q.rtype || t == dns.TypeCNAME })
	}
	proof := r.signed(z, z.nsec(q.name, z.successor(q.name, n == nil || n.cut == nil), types))
	if q.rtype == dns.TypeNSEC {
		r.resp.answer, r.resp.authority = append(r.resp.answer, proof...), nil
		return
	}
	r.resp.authority = append(r.resp.authority, proof...)
}

// delegationProof returns the signed DS set of a delegation, or the proof that it has none.
func (r *resolver) delegationProof(z *zone, n *node) []dns.RR {
	if !r.signs(z) {
		return nil
	}
	if ds := r.records(n.set(dns.TypeDS), n.name, false, 0); len(ds) > 0 {
		return r.signed(z, ds)
	}
	return r.signed(z, z.nsec(n.name, z.successor(n.name, false), []uint16{dns.TypeNS}))
}

// typesAt returns the types that the zone has at a node, without those that a delegation hides.
func (z *zone) typesAt(n *node) (types []uint16) {
	for _, set := range n.sets {
		if n.cut == nil || set.rtype == dns.TypeNS || set.rtype == dns.TypeDS {
			types = append(types, set.rtype)
		}
	}
	if n == z.apex && z.signer != nil {
		types = append(types, dns.TypeDNSKEY)
	}
	return types
}

func (z *zone) nsec(name, next string, types []uint16) []dns.RR {
	types = append(types, dns.TypeRRSIG, dns.TypeNSEC)
	slices.Sort(types)
	header := *z.soa[0].Header()
	header.Name, header.Rrtype = textName(name), dns.TypeNSEC
	return []dns.RR{&dns.NSEC{Hdr: header, NextDomain: textName(next), TypeBitMap: types}}
}

// successor returns the next possible name in DNSSEC's order (RFC 4471); without descend, the next one that is not
// below the name.
func (z *zone) successor(name string, descend bool) string {
	const maxLabel = 63
	if descend && len(name)+2 <= maxName {
		return "\x01\x00" + name
	}
	for name != z.origin {
		rest, _ := parent(name)
		label := []byte(name[1 : len(name)-len(rest)])
		if len(label) < maxLabel && len(name) < maxName {
			return string([]byte{name[0] + 1}) + string(label) + "\x00" + rest
		}
		for i, c := range slices.Backward(label) {
			if c == 'A'-1 {
				c = 'Z' // upper case sorts as lower case
			}
			if c != 0xff {
				return string([]byte{byte(i + 1)}) + string(append(label[:i], c+1)) + rest
			}
		}
		name = rest
	}
	return z.origin
}
