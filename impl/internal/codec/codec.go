// Package codec is the CBOR encoding of what replicas store and exchange: log commands,
// session tables, snapshot manifests and the records of a data directory. Encoding is
// deterministic, so replicas with equal state produce equal bytes.
//
// Whatever Encode returns, Decode accepts. The decoder therefore has no limit on the number
// of elements; the length of its input bounds them, and callers bound that length.
//
// A value without a version is of version 1. A later version n begins with the CBOR tag
// 0x5000 + n, that is, with the bytes d9 50 n.
package codec

import (
	"bytes"
	"fmt"
	"math"

	"github.com/fxamacker/cbor/v2"

	"purgelab/impl/framed"
)

const versionTag = "\xd9\x50"

var encMode, decMode = func() (cbor.EncMode, cbor.DecMode) {
	e, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	d, err := cbor.DecOptions{
		UTF8:             cbor.UTF8DecodeInvalid, // payloads are arbitrary bytes
		DupMapKey:        cbor.DupMapKeyEnforcedAPF,
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return e, d
}()

// Encode returns the encoding of v. It panics if CBOR cannot represent the type of v.
func Encode(v any) []byte {
	b, err := encMode.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("codec: cannot encode %T: %v", v, err))
	}
	return b
}

// Decode parses b into v. A value of a later version gives a *framed.VersionError.
func Decode(b []byte, v any) error {
	if n := len(versionTag); len(b) > n && string(b[:n]) == versionTag {
		return &framed.VersionError{Format: "CBOR value", Found: int(b[n]), Supported: 1}
	}
	return decMode.Unmarshal(b, v)
}

// Version2 is the prefix that marks an encoded value as version 2. It makes a version 1 reader
// refuse a value that it would otherwise misinterpret.
const Version2 = versionTag + "\x02"

// CutVersion2 removes the tag of version 2, and reports whether b had it.
func CutVersion2(b []byte) ([]byte, bool) { return bytes.CutPrefix(b, []byte(Version2)) }
