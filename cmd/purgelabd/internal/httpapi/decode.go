package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/model/op"
)

// field is a function that decodes the value of one field of a JSON request. It never accepts null: a
// client's unset variable must not turn a conditional purge into an unconditional one.
type field func(*jsontext.Decoder) error

// fields maps each key that is allowed in a JSON object of a request to the decoder of its value.
type fields map[string]field

// decode reads a body that is empty or one JSON object, and returns the names of its
// members. Unknown and repeated names, invalid UTF-8 and trailing text are errors.
func decode(body []byte, allowed fields) (given []string, err error) {
	if len(body) == 0 {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(body))
	if given, err = allowed.read(d); err == nil {
		if _, end := d.ReadToken(); end != io.EOF {
			err = errors.New("unexpected text after the JSON object")
		}
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err = fmt.Errorf("invalid JSON at byte %d: %w", e.ByteOffset, e.Err)
	}
	if err != nil {
		return nil, badRequest("%.300s", err.Error())
	}
	return given, nil
}

func (f fields) read(d *jsontext.Decoder) (given []string, err error) {
	if _, err := token(d, '{', "a JSON object"); err != nil {
		return nil, err
	}
	for d.PeekKind() != '}' {
		t, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		name := t.String()
		if f[name] == nil {
			return nil, fmt.Errorf("unknown field %s; this request takes %v", quote(name), slices.Sorted(maps.Keys(f)))
		}
		if err := f[name](d); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		given = append(given, name)
	}
	_, err = d.ReadToken()
	return given, err
}

// token reads the next token, which must be of the given kind, and returns its text.
func token(d *jsontext.Decoder, kind jsontext.Kind, want string) (string, error) {
	t, err := d.ReadToken()
	if err == nil && t.Kind() != kind {
		err = fmt.Errorf("expected %s, got %s", want, quote(t.String()))
	}
	if err != nil {
		return "", err
	}
	return t.String(), nil
}

func integer[T ~int | ~int64 | ~uint32 | ~uint64](to *T, low, high int64) field {
	return func(d *jsontext.Decoder) error {
		digits, err := token(d, '0', "a whole number")
		if err != nil {
			return err
		}
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || n < low || n > high {
			return fmt.Errorf("expected a whole number from %d to %d, got %s", low, high, quote(digits))
		}
		*to = T(n)
		return nil
	}
}

func boolean(to *bool) field {
	return func(d *jsontext.Decoder) error {
		if *to = d.PeekKind() == 't'; *to {
			return d.SkipValue()
		}
		_, err := token(d, 'f', "true or false")
		return err
	}
}

// text returns a decoder for a request field whose value is a JSON string. The decoder converts the
// string with parse, and stores the result in *to.
func text[T any](to *T, parse func(string) (T, error)) field {
	return func(d *jsontext.Decoder) error {
		s, err := token(d, '"', "a string")
		if err == nil {
			*to, err = parse(s)
		}
		return err
	}
}

// optional returns a decoder for an optional request field whose value is a JSON string. The decoder
// converts the string with parse, and points *to at the result. *to stays nil if the field is absent.
func optional[T any](to **T, parse func(string) (T, error)) field {
	return text(to, func(s string) (*T, error) {
		v, err := parse(s)
		return &v, err
	})
}

func parseKey(s string) (op.Key, error) {
	kind, digits, _ := strings.Cut(s, "-")
	id, _ := strconv.ParseUint(digits, 10, 32) // the comparison below catches every error
	key := op.Key{ID: uint32(id)}
	if kind == op.Group.String() {
		key.Kind = op.Group
	}
	if key.String() != s {
		return key, fmt.Errorf("expected consumer-N or group-N, got %s", quote(s))
	}
	return key, nil
}

// payload is a message in JSON: a string, or {"base64": "..."} for arbitrary bytes.
type payload []byte

func (p payload) MarshalJSONTo(e *jsontext.Encoder) error {
	switch {
	case p == nil:
		return e.WriteToken(jsontext.Null)
	case utf8.Valid(p):
		return e.WriteToken(jsontext.String(string(p)))
	}
	return json.MarshalEncode(e, map[string][]byte{"base64": p})
}

func payloads(to *[]op.Payload) field {
	return func(d *jsontext.Decoder) error {
		_, err := token(d, '[', "an array")
		for err == nil && d.PeekKind() != ']' {
			var p string
			p, err = readPayload(d)
			*to = append(*to, envelope.Bare(p))
		}
		if err == nil {
			_, err = d.ReadToken()
		}
		return err
	}
}

func readPayload(d *jsontext.Decoder) (string, error) {
	const want = `a string or {"base64": "..."}`
	if d.PeekKind() != '{' {
		return token(d, '"', want)
	}
	var raw []byte
	given, err := fields{"base64": text(&raw, base64.StdEncoding.Strict().DecodeString)}.read(d)
	if err == nil && len(given) == 0 {
		err = errors.New("expected " + want + ", got {}")
	}
	return string(raw), err
}
