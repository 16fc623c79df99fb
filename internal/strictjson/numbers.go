package strictjson

import (
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"strings"
)

// decodeInteger decodes a number into the integer that p points to, and leaves any other value to
// the library. Unlike the library it accepts 120.0, which scripts that compute with floats write.
func decodeInteger(in *jsontext.Decoder, p any) error {
	switch p.(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler:
		return errors.ErrUnsupported
	}
	v := reflect.ValueOf(p).Elem()
	if !v.CanInt() && !v.CanUint() || in.PeekKind() != '0' {
		return errors.ErrUnsupported
	}
	number, err := in.ReadValue()
	if err != nil {
		return err
	}
	digits := withoutZeroFraction(string(number))
	if v.CanInt() {
		var n int64
		n, err = strconv.ParseInt(digits, 10, v.Type().Bits())
		v.SetInt(n)
	} else {
		var n uint64
		n, err = strconv.ParseUint(digits, 10, v.Type().Bits())
		v.SetUint(n)
	}
	if err != nil {
		return &worded{mismatch(v.Type(), "number "+string(number))}
	}
	return nil
}

func withoutZeroFraction(number string) string {
	if whole, fraction, _ := strings.Cut(number, "."); strings.Trim(fraction, "0") == "" {
		return whole
	}
	return number
}
