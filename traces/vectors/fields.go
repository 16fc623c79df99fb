package vectors

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
)

// Int is an integer, which ITF writes as {"#bigint": "7"}.
type Int int

// MarshalJSON implements json.Marshaler.
func (n Int) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"#bigint":"%d"}`, n), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (n *Int) UnmarshalJSON(data []byte) error {
	// A suite has a million integers, so the form that MarshalJSON writes bypasses the JSON decoder.
	i, err := strconv.ParseInt(string(bytes.TrimSuffix(bytes.TrimPrefix(data, []byte(`{"#bigint":"`)), []byte(`"}`))), 10, 32)
	if err != nil || data[0] != '{' {
		var big struct {
			Digits string `json:"#bigint"`
		}
		_ = json.Unmarshal(data, &big) // any other value leaves no digits
		if i, err = strconv.ParseInt(big.Digits, 10, 32); err != nil {
			return fmt.Errorf(`expected a 32-bit integer such as {"#bigint": "7"}, found %.40q`, data)
		}
	}
	*n = Int(i)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler. Every field but incarnation is required.
func (o *Op) UnmarshalJSON(data []byte) error {
	type op Op
	return decodeAllFields(data, (*op)(o))
}

// UnmarshalJSON implements json.Unmarshaler. Every field is required.
func (v *View) UnmarshalJSON(data []byte) error {
	type view View
	return decodeAllFields(data, (*view)(v))
}

// UnmarshalJSON implements json.Unmarshaler. Every field is required.
func (o *Outcome) UnmarshalJSON(data []byte) error {
	type outcome Outcome
	return decodeAllFields(data, (*outcome)(o))
}

// UnmarshalJSON implements json.Unmarshaler. Every field is required.
func (r *Reply) UnmarshalJSON(data []byte) error {
	type reply Reply
	return decodeAllFields(data, (*reply)(r))
}

// unset is outside the range that Int.UnmarshalJSON accepts.
const unset = math.MinInt64

// decodeAllFields decodes an object into the struct that target points to. It fails if the object lacks a
// field that is not tagged omitempty, because a zero would be a valid offset or bookmark.
func decodeAllFields(data []byte, target any) error {
	value := reflect.ValueOf(target).Elem()
	value.SetZero()
	for i := range value.NumField() {
		if f := value.Field(i); f.CanInt() {
			f.SetInt(unset)
		}
	}
	if err := json.Unmarshal(data, target); err != nil {
		return err
	}
	for i := range value.NumField() {
		f := value.Field(i)
		if f.CanInt() && f.Int() != unset || !f.CanInt() && !f.IsZero() {
			continue
		}
		name, option, _ := strings.Cut(value.Type().Field(i).Tag.Get("json"), ",")
		if option != "omitempty" {
			return fmt.Errorf("%s lacks the field %q", value.Type().Name(), name)
		}
		f.SetZero()
	}
	return nil
}
