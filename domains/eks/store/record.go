package store

import (
	"crypto/cipher"
	"encoding/asn1"
	"encoding/binary"
	"fmt"
)

const format = 1

// Item is a key at a revision. It is shared and must not be changed.
type Item struct {
	Key   string `asn1:"utf8"`
	Value []byte
	// Created and Modified are revisions. Version counts the writes since Created; it is 0 in a deletion.
	Created, Modified, Version int64
	// TTL is in seconds, 0 for none. Expires is when it ends, in Unix time.
	TTL, Expires int64
}

func (i *Item) size() int {
	const overhead = 64
	if i == nil || i.Version == 0 {
		return 0
	}
	return len(i.Key) + len(i.Value) + overhead
}

// record is an entry of the log, in DER.
type record struct {
	Format int
	// Previous is the fingerprint of the record before, which tells a restored log from the one that it replaced.
	Previous []byte
	// Floor is the number of the first record that a new Store needs.
	Floor int64
	// Revision is the store's after the record.
	Revision int64
	// Carried are copies of unchanged items, applied before Changes.
	Carried, Changes []Item
}

// fingerprint is the random nonce of a sealed record.
func fingerprint(sealed []byte) string { return string(sealed[:12]) }

func (r *record) seal(key cipher.AEAD, number uint64) ([]byte, error) {
	plain, err := asn1.Marshal(*r)
	if err != nil {
		return nil, err
	}
	return key.Seal(nil, nil, plain, binary.BigEndian.AppendUint64(nil, number)), nil
}

func unseal(key cipher.AEAD, e Entry) (*record, error) {
	r := new(record)
	plain, err := key.Open(nil, nil, e.Data, binary.BigEndian.AppendUint64(nil, e.Number))
	if err == nil {
		_, err = asn1.Unmarshal(plain, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read record %d: %w", e.Number, err)
	}
	if r.Format != format {
		return nil, fmt.Errorf("record %d has format %d, but this release supports %d", e.Number, r.Format, format)
	}
	return r, nil
}
