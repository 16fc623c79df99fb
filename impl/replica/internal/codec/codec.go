// Package codec is the CBOR encoding of what a replica stores: log commands, the
// session table and the records of its directory. Encoding is deterministic, so
// replicas with equal state produce equal bytes.
package codec

import (
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

var encMode, decMode = func() (cbor.EncMode, cbor.DecMode) {
	e, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	// Payloads are arbitrary bytes and need not be valid UTF-8.
	d, err := cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid}.DecMode()
	if err != nil {
		panic(err)
	}
	return e, d
}()

// Encode returns the encoding of v. It panics if CBOR cannot represent the type of v.
func Encode(v any) []byte {
	b, err := encMode.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("replica: cannot encode %T: %v", v, err))
	}
	return b
}

// Decode parses b into v.
func Decode(b []byte, v any) error { return decMode.Unmarshal(b, v) }
