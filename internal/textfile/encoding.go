package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// BOM is the byte order mark in UTF-8.
const BOM = "\ufeff"

// ErrUTF16 reports an unpaired surrogate, or input that ends inside a character.
var ErrUTF16 = errors.New("the UTF-16 text is invalid or cut off")

// NewReader returns the text of r as UTF-8 without a leading BOM. It reads the first bytes of r at
// once. Input that is not UTF-16 passes through unchanged. Invalid UTF-16 yields the text before
// the fault, and then ErrUTF16.
func NewReader(r io.Reader) io.Reader {
	b := bufio.NewReader(r)
	head, err := b.Peek(len(BOM))
	if err != nil && err != io.EOF {
		return io.MultiReader(bytes.NewReader(head), failedReader{err})
	}
	skip := func(mark string) bool {
		if !bytes.HasPrefix(head, []byte(mark)) {
			return false
		}
		_, _ = b.Discard(len(mark)) // cannot fail: the bytes are buffered
		return true
	}
	switch {
	case skip("\xff\xfe"):
		return newUTF16Reader(b, unicode.LittleEndian)
	case skip("\xfe\xff"):
		return newUTF16Reader(b, unicode.BigEndian)
	}
	skip(BOM)
	return b
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

func newUTF16Reader(r io.Reader, order unicode.Endianness) io.Reader {
	utf16 := unicode.UTF16(order, unicode.IgnoreBOM)
	return transform.NewReader(r, strictDecoder{utf16.NewDecoder(), utf16.NewEncoder()})
}

// strictDecoder fails where its Decoder would substitute U+FFFD, because the substitution can make
// two different payloads equal. A U+FFFD that the input really contains encodes back to the same
// bytes, and is kept.
type strictDecoder struct {
	*encoding.Decoder
	encoder *encoding.Encoder
}

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Decoder.Transform(dst, src, atEOF)
	if !bytes.Contains(dst[:nDst], []byte(string(utf8.RuneError))) {
		return nDst, nSrc, err
	}
	encoded, encodeErr := d.encoder.Bytes(dst[:nDst])
	if encodeErr == nil && bytes.Equal(encoded, src[:nSrc]) {
		return nDst, nSrc, err
	}
	// Return the valid code units, so that the caller can name the line of the fault.
	valid := 0
	for valid+2 <= min(nSrc, len(encoded)) && bytes.Equal(encoded[valid:valid+2], src[valid:valid+2]) {
		valid += 2
	}
	nDst, nSrc, _ = d.Decoder.Transform(dst, src[:valid], true)
	return nDst, nSrc, ErrUTF16
}
