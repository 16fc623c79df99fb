package replay

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Difference is the first deviation of the implementation from the specification.
type Difference struct {
	Behaviour int    `json:"behaviour"` // the number of the behaviour
	Act       int    `json:"act"`       // counted from 0, which is Init
	Action    string `json:"action"`
	// Field is the path of the differing value, such as disk.dirs.1.segs[0].op. It is
	// "action" if the implementation did not perform the action.
	Field string `json:"field"`
	Want  any    `json:"specification"`
	Got   any    `json:"implementation"`
}

func (d *Difference) Error() string {
	return fmt.Sprintf("behaviour %d, action %d (%s): %s: the specification has %s, the implementation has %s",
		d.Behaviour, d.Act, d.Action, oneLine(d.Field), tlaText(d.Want), tlaText(d.Got))
}

// oneLine escapes the newlines in text that comes from a file.
func oneLine(text string) string { return strings.ReplaceAll(text, "\n", `\n`) }

// none is the text that a Difference shows for a missing field or element.
const none = "nothing"

// differ returns the first difference between two values of the same type, in the order of sorted
// field names, or nil.
func differ[T any](path string, want, got T) *Difference {
	d := differValues(reflect.ValueOf(want), reflect.ValueOf(got))
	if d != nil {
		d.Field = strings.TrimPrefix(path+d.Field, ".")
	}
	return d
}

// differValues is like differ, but the returned path is relative to the two values. The invalid
// Value stands for a missing field or element.
func differValues(want, got reflect.Value) *Difference {
	want, got = indirect(want), indirect(got)
	switch kind := want.Kind(); {
	case kind != got.Kind():
	case kind == reflect.Struct:
		for _, f := range recordTypeOf(want.Type()).fields {
			if d := differValues(f.in(want), f.in(got)); d != nil {
				return d.below("." + f.name)
			}
		}
		return nil
	case kind == reflect.Map:
		keys := append(want.MapKeys(), got.MapKeys()...) //purgelab:unordered the next line sorts them
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(keyText(a), keyText(b)) })
		for _, key := range slices.CompactFunc(keys, reflect.Value.Equal) {
			if d := differValues(want.MapIndex(key), got.MapIndex(key)); d != nil {
				return d.below("." + keyText(key))
			}
		}
		return nil
	case kind == reflect.Slice:
		for i := range max(want.Len(), got.Len()) {
			if d := differValues(element(want, i), element(got, i)); d != nil {
				return d.below("[" + strconv.Itoa(i) + "]")
			}
		}
		return nil
	case want.Equal(got):
		return nil
	}
	return &Difference{Want: encodeValue(want), Got: encodeValue(got)}
}

// below prepends path to d.Field, which names the value on which the specification and the replica
// differ. For example, the path ".disk" turns ".marker" into ".disk.marker". It returns d.
func (d *Difference) below(path string) *Difference {
	d.Field = path + d.Field
	return d
}

// keyText returns a string or int key as text.
func keyText(key reflect.Value) string {
	if key.CanInt() {
		return strconv.FormatInt(key.Int(), 10)
	}
	return key.String()
}

func element(list reflect.Value, i int) reflect.Value {
	if i < list.Len() {
		return list.Index(i)
	}
	return reflect.Value{}
}

// orNil converts a difference to an error, which is nil if there is none.
func (d *Difference) orNil() error {
	if d == nil {
		return nil
	}
	return d
}

// tlaText renders a JSON value in TLA+ syntax.
func tlaText(v any) string {
	switch v := v.(type) {
	case map[string]any:
		var parts []string
		for _, k := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, k+" |-> "+tlaText(v[k]))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case []any:
		var parts []string
		for _, it := range v {
			parts = append(parts, tlaText(it))
		}
		return "<<" + strings.Join(parts, ", ") + ">>"
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}
