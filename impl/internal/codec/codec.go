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

	"purgelab/impl/storage/framed"
)

const versionTag = "\xd9\x50"

var (
	encMode = must(cbor.CoreDetEncOptions().EncMode())
	decMode = must(cbor.DecOptions{
		UTF8:             cbor.UTF8DecodeInvalid, // payloads are arbitrary bytes
		DupMapKey:        cbor.DupMapKeyEnforcedAPF,
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
	}.DecMode())
)

// must panics on an error that only a mistake in the program can cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(fmt.Errorf("codec: %w", err))
	}
	return v
}

// Encode returns the encoding of v. It panics if CBOR cannot represent the type of v.
func Encode(v any) []byte { return must(encMode.Marshal(v)) }

// Decode parses b into v. A value of a later version gives a *framed.VersionError.
func Decode(b []byte, v any) error {
	if n := len(versionTag); len(b) > n && string(b[:n]) == versionTag {
		return &framed.VersionError{Format: "CBOR value", Found: int(b[n]), Supported: 1}
	}
	return decMode.Unmarshal(b, v)
}

// Version2 is the CBOR tag that precedes a value, such as a log command, that is encoded in version
// 2 of its format. It makes a release that knows only version 1 refuse the value instead of
// misinterpreting it.
const Version2 = versionTag + "\x02"

// CutVersion2 removes from the encoded value b the prefix that marks version 2 of its format, and
// reports whether b had that prefix.
func CutVersion2(b []byte) ([]byte, bool) { return bytes.CutPrefix(b, []byte(Version2)) }

// Version3 is as Version2, for version 3.
const Version3 = versionTag + "\x03"

// CutVersion3 is as CutVersion2, for version 3.
func CutVersion3(b []byte) ([]byte, bool) { return bytes.CutPrefix(b, []byte(Version3)) }
