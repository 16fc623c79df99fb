// Package strictjson parses hand-written JSON. It rejects unknown fields, repeated fields and
// trailing data. Its errors name the line, and use JSON's terms instead of Go's. An integer may be
// written as 120.0.
package strictjson

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"

	"purgelab/internal/textfile"
)

// maxElements limits an array that Decode reads. An element of three bytes can take hundreds in
// memory, so a limit on the size of a file is not enough.
const maxElements = 1_000_000

// Values are decoded as by encoding/json, which writes the files.
var (
	common = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false), jsontext.AllowDuplicateNames(false))
	own    = json.JoinOptions(common, json.WithUnmarshalers(json.UnmarshalFromFunc(decodeInteger)))
	strict = json.JoinOptions(common, json.RejectUnknownMembers(true),
		json.WithUnmarshalers(json.JoinUnmarshalers(json.UnmarshalFromFunc(limitElements), json.UnmarshalFromFunc(decodeInteger))))
)

// Decode reads one JSON value into v. Every error is an *Error.
func Decode(text []byte, v any) error { return decode(text, v, strict) }

// DecodeOwn is Decode for files that another version of this program may have written. It ignores
// unknown fields and a leading byte order mark, and does not limit arrays.
func DecodeOwn(text []byte, v any) error {
	return decode(bytes.TrimPrefix(text, []byte(textfile.BOM)), v, own)
}

func decode(text []byte, v any, options json.Options) error {
	text, err := withoutVersion(text)
	if err != nil {
		return &Error{1, err}
	}
	if err := json.Unmarshal(text, v, options); err != nil {
		return explain(text, err)
	}
	return nil
}

func limitElements(in *jsontext.Decoder, _ any) error {
	if kind, n := in.StackIndex(in.StackDepth()); kind == '[' && n >= maxElements {
		return &worded{fmt.Errorf("the array exceeds the limit of %d elements", maxElements)}
	}
	return errors.ErrUnsupported
}

// Each decodes an array by passing each element to the function, whose error ends the decoding.
type Each[T any] func(T) error

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (use Each[T]) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	if in.PeekKind() != '[' {
		return json.UnmarshalDecode(in, new([]T)) // accepts null, and explains any other value
	}
	_, err := in.ReadToken()
	for err == nil && in.PeekKind() != ']' {
		var element T
		if err = json.UnmarshalDecode(in, &element); err == nil {
			err = use(element)
		}
	}
	if err == nil {
		_, err = in.ReadToken()
	}
	return err
}
