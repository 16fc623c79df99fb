package foreign

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/foreign/form"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/model/op"
)

// The decoders of this file go by a value's text, so a number or a boolean may be
// quoted, and a table's cell is just a string.

// where is the value of a field, or, without one, the map that lacks it.
func where(v *form.Value, name string) *form.Value {
	if x := v.Get(name); x != nil {
		return x
	}
	return v
}

// about puts the name of a field before what is wrong with it.
func about(name string, err error) error {
	if e, ok := errors.AsType[*form.Error](err); ok && !strings.HasPrefix(e.Err.Error(), name) {
		return &form.Error{Line: e.Line, Column: e.Column, Err: fmt.Errorf("%s: %w", name, e.Err)}
	}
	return err
}

func allocate[T any](p **T) *T {
	*p = new(T)
	return *p
}

// text copies the string, so that it does not keep the input buffer alive.
func text[T ~string](v *form.Value, to *T) error {
	if v.Kind != form.String && v.Kind != form.Number {
		return v.Errorf("expected a string, got %s", v.Kind)
	}
	*to = T(strings.Clone(v.Text))
	return nil
}

func truth(v *form.Value, to *bool) (err error) {
	if *to, err = strconv.ParseBool(v.Text); err != nil {
		return v.Errorf("expected true or false, got %s", v)
	}
	return nil
}

// integral removes the ".0" that data frames add to the integers of a column with gaps.
func integral(s string) string { return strings.TrimSuffix(s, ".0") }

func unsigned[T ~uint32 | ~uint64](v *form.Value, to *T) error {
	n, err := strconv.ParseUint(integral(v.Text), 10, 64)
	if err != nil || n > uint64(^T(0)) {
		return v.Errorf("expected a whole number from 0 to %d, got %s", ^T(0), v)
	}
	*to = T(n)
	return nil
}

func signed[T ~int64](v *form.Value, to **T) error {
	n, err := strconv.ParseInt(integral(v.Text), 10, 64)
	if err != nil {
		return v.Errorf("expected a whole number, got %s", v)
	}
	*to = new(T(n))
	return nil
}

func position(v *form.Value, to **Position) error {
	if v.Kind != form.Number && v.Kind != form.String {
		return v.Errorf("expected a position, got %s", v.Kind)
	}
	p, err := ParsePosition(integral(v.Text))
	if err != nil {
		return v.Errorf("%w", err)
	}
	*to = &p
	return nil
}

// named reads a word, in any case, that stands for a value. An empty one is left out.
func named[T any](v *form.Value, parse func(string) (T, error), to *T) (err error) {
	word, ok := v.Name()
	if !ok {
		return v.Errorf("expected a word, got %s", v.Kind)
	}
	if word == "" {
		return nil
	}
	if *to, err = parse(strings.ToLower(excerpt.Value(word))); err != nil {
		return v.Errorf("%w", err)
	}
	return nil
}

// oneOf returns the index of v, in any case, among words.
func oneOf(name string, v *form.Value, words []string) (int, error) {
	i := slices.Index(words, v.Text)
	if i < 0 {
		i = slices.Index(words, strings.ToLower(v.Text))
	}
	if i < 0 {
		return 0, v.Errorf("%s: expected one of %v, got %q", name, words, v.Text)
	}
	return i, nil
}

// eventTypes is indexed by history.Type.
var eventTypes = []string{"invoke", "ok", "fail", "info"}

func eventType(v *form.Value) (history.Type, error) {
	i, err := oneOf("type", v, eventTypes)
	return history.Type(i), err
}

func list[T any](v *form.Value, to *[]T, element func(*form.Value, *T) error) error {
	if v.Kind != form.Seq {
		return v.Errorf("expected a list, got %s", v.Kind)
	}
	*to = make([]T, len(v.Items))
	for i := range v.Items {
		if err := element(&v.Items[i], &(*to)[i]); err != nil {
			return err
		}
	}
	return nil
}

func payloads(v *form.Value, to *[]op.Payload) error { return list(v, to, text) }

func losses(v *form.Value, to *op.Losses) error {
	var words []string
	err := list(v, &words, text)
	if err != nil {
		return err
	}
	if *to, err = op.ParseLosses(words); err != nil {
		return v.Errorf("%w", err)
	}
	return nil
}

func (r *Reader) records(v *form.Value, to *[]Record) error { return list(v, to, r.record) }

var recordFields = [...]string{"p", "t", "at"}

// record reads a payload, or a map of p (payload), t (timestamp) and at.
func (r *Reader) record(v *form.Value, to *Record) error {
	if v.Kind != form.Map {
		return text(v, &to.Payload)
	}
	var values [len(recordFields)]*form.Value
	if _, err := r.pick(v, recordFields[:], values[:]); err != nil {
		return err
	}
	payload, timestamp, at := values[0], values[1], values[2]
	if payload == nil {
		return v.Errorf("the record has no payload field p")
	}
	err := text(payload, &to.Payload)
	if err == nil && timestamp != nil {
		err = signed(timestamp, &to.Timestamp)
	}
	if err == nil && at != nil {
		err = position(at, &to.At)
	}
	return err
}
