package history

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

var errUTF16 = errors.New("the UTF-16 text is invalid or cut off")

// toUTF8 removes a byte order mark and converts UTF-16, which PowerShell and
// spreadsheets write.
func toUTF8(r io.Reader) io.Reader {
	b := bufio.NewReader(r)
	switch {
	case skipPrefix(b, "\xff\xfe"):
		return &utf16Reader{in: b, order: binary.LittleEndian}
	case skipPrefix(b, "\xfe\xff"):
		return &utf16Reader{in: b, order: binary.BigEndian}
	}
	skipPrefix(b, "\ufeff")
	return b
}

func skipPrefix(b *bufio.Reader, prefix string) bool {
	if head, _ := b.Peek(len(prefix)); string(head) != prefix {
		return false
	}
	_, err := b.Discard(len(prefix))
	return err == nil
}

type utf16Reader struct {
	in      io.Reader
	order   binary.ByteOrder
	scratch [2]byte
	out     bytes.Buffer
	err     error // returned once out is empty
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	for u.err == nil && u.out.Len() < len(p) {
		r := u.unit()
		if u.err == nil && utf16.IsSurrogate(r) {
			if r = utf16.DecodeRune(r, u.unit()); r == utf8.RuneError {
				u.err = errUTF16
			}
		}
		if u.err == nil {
			u.out.WriteRune(r)
		}
	}
	if u.out.Len() == 0 {
		return 0, u.err
	}
	return u.out.Read(p)
}

func (u *utf16Reader) unit() rune {
	if _, u.err = io.ReadFull(u.in, u.scratch[:]); u.err == io.ErrUnexpectedEOF {
		u.err = errUTF16
	}
	return rune(u.order.Uint16(u.scratch[:]))
}
