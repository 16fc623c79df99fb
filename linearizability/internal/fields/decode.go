package fields

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/internal/form"
	"purgelab/model/op"
)

// The decoders in this file parse a value's text, so a number or a boolean may be
// quoted, and a table cell can be passed as a string.

// Where returns the value whose position an error should cite: the named field of map v, or v
// itself if it lacks the field.
func Where(v *form.Value, name string) *form.Value {
	if x := v.Get(name); x != nil {
		return x
	}
	return v
}

// About prefixes an error with the name of the field that it concerns.
func About(name string, err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*form.Error](err); ok && !strings.HasPrefix(e.Err.Error(), name) {
		return &form.Error{Line: e.Line, Column: e.Column, Err: fmt.Errorf("%s: %w", name, e.Err)}
	}
	return err
}

// Text reads a string into *to. It copies the string, so that it does not keep the input buffer alive.
func Text[T ~string](v *form.Value, to *T) error {
	if v.Kind != form.String && v.Kind != form.Number {
		return v.Errorf("expected a string, got %s", v.Kind)
	}
	*to = T(strings.Clone(v.Text))
	return nil
}

// Truth reads a Boolean.
func Truth(v *form.Value, to *bool) (err error) {
	if *to, err = strconv.ParseBool(v.Text); err != nil {
		return v.Errorf("expected true or false, got %s", v)
	}
	return nil
}

// Integral removes a trailing ".0" from a number. Data-frame libraries write integers that way if
// their column has missing values.
func Integral(s string) string { return strings.TrimSuffix(s, ".0") }

// Unsigned reads a whole number that is not negative.
func Unsigned[T ~uint32 | ~uint64](v *form.Value, to *T) error {
	n, err := strconv.ParseUint(Integral(v.Text), 10, 64)
	if err != nil || n > uint64(^T(0)) {
		return v.Errorf("expected a whole number from 0 to %d, got %s", ^T(0), v)
	}
	*to = T(n)
	return nil
}

// Signed reads a whole number.
func Signed[T ~int64](v *form.Value, to *T) error {
	n, err := strconv.ParseInt(Integral(v.Text), 10, 64)
	if err != nil {
		return v.Errorf("expected a whole number, got %s", v)
	}
	*to = T(n)
	return nil
}

// named decodes v as the name of an enum value, such as a poll strategy, and stores the value in
// *to. It ignores case. An empty name leaves *to unchanged.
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

// OneOf returns the index of v among words, ignoring case.
func OneOf(name string, v *form.Value, words []string) (int, error) {
	i := slices.Index(words, v.Text)
	if i < 0 {
		i = slices.Index(words, strings.ToLower(v.Text))
	}
	if i < 0 {
		return 0, v.Errorf("%s: expected one of %v, got %q", name, words, v.Text)
	}
	return i, nil
}

// List reads the sequence v into *to, decoding each item with element.
func List[T any](v *form.Value, to *[]T, element func(*form.Value, *T) error) error {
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

func losses(v *form.Value, to *op.Losses) error {
	var words []string
	err := List(v, &words, Text)
	if err != nil {
		return err
	}
	if *to, err = op.ParseLosses(words); err != nil {
		return v.Errorf("%w", err)
	}
	return nil
}
