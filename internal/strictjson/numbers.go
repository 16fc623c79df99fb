package strictjson

import "bytes"

// withoutZeroFractions returns a copy of a well-formed JSON text in which 120.0 has become 120.
// Scripts that compute with floats write the former, which encoding/json refuses for an integer.
// Spaces replace the fraction, so that errors keep their columns.
func withoutZeroFractions(text []byte) []byte {
	text = bytes.Clone(text)
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = closingQuote(text, i)
		case '.':
			rest := bytes.TrimLeft(text[i+1:], "0")
			if len(rest) == 0 || !bytes.ContainsAny(rest[:1], "123456789eE") {
				copy(text[i:], bytes.Repeat([]byte(" "), len(text)-len(rest)-i))
			}
		}
	}
	return text
}
