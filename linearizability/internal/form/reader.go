package form

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// Limits on one top-level value, which is one event of a history.
const (
	// MaxBytes limits the size of the value's text.
	MaxBytes = 64 << 20
	// MaxValues limits the number of nested values, at any depth.
	MaxValues = 1_000_000

	maxDepth = 100
)

// Reader reads EDN or JSON values from a stream. After an error it must not be used again.
type Reader struct {
	// ReuseItems lets Next overwrite the Items of the form it returned before.
	ReuseItems bool

	*scanner
	json   bool
	depth  int
	values int  // in the current form
	open   bool // the file is one sequence, and Next is inside of it
	first  bool // Next was not called yet
	// levels[d] holds the current form's values of depth d. The items of one
	// collection are adjacent there, so they need no allocation of their own.
	levels  *[maxDepth + 1][]Value
	deepest int // highest index of levels in use
}

// NewEDN returns a Reader of the EDN values in r.
func NewEDN(r io.Reader) *Reader { return newReader(r, false) }

// NewJSON returns a Reader of the consecutive JSON values in r.
func NewJSON(r io.Reader) *Reader { return newReader(r, true) }

func newReader(r io.Reader, json bool) *Reader {
	return &Reader{scanner: &scanner{in: r, line: 1}, levels: new([maxDepth + 1][]Value), json: json, first: true}
}

// Next reads one top-level value; at the end the error is io.EOF. If the whole file is one vector,
// list or array, Next returns its elements one by one, so that a history need not be held as a
// tree. Every other error is an *Error.
func (r *Reader) Next() (Value, error) {
	for d := range r.deepest + 1 {
		if r.ReuseItems {
			r.levels[d] = r.levels[d][:0]
		} else {
			r.levels[d] = nil
		}
	}
	return r.next()
}

// next reads one top-level value, without reusing the memory of the values read before it.
func (r *Reader) next() (Value, error) {
	r.formStart, r.values = r.offset(), 0
	if r.open {
		return r.element(false)
	}
	c, err := r.skip()
	if err != nil {
		return Value{}, err
	}
	if first := r.first; first && (c == '[' || c == '(' && !r.json) {
		r.take()
		r.first, r.open = false, true
		return r.element(true)
	}
	r.first = false
	return r.value()
}

// element reads the next element of a file that consists of one sequence.
func (r *Reader) element(first bool) (Value, error) {
	c, err := r.skip()
	if err != nil {
		return Value{}, r.torn(err)
	}
	if c == ']' || c == ')' && !r.json {
		r.take()
		r.open = false
		if _, err = r.skip(); err == nil {
			return Value{}, r.errorf("unexpected text after the end of the sequence")
		}
		return Value{}, err
	}
	if r.json && !first {
		if err := r.want(','); err != nil {
			return Value{}, err
		}
		if _, err := r.skip(); err != nil {
			return Value{}, r.torn(err)
		}
	}
	return r.value()
}

func (r *Reader) errorf(format string, args ...any) error {
	return &Error{r.line, r.column(), fmt.Errorf(format, args...)}
}

// torn converts a read error in the middle of a value into an *Error. EOF means that the file is
// cut off.
func (r *Reader) torn(err error) error {
	var e *Error
	switch {
	case errors.As(err, &e):
		return err
	case errors.Is(err, io.EOF):
		return r.errorf("the value is incomplete: the file is cut off")
	}
	return r.errorf("%w", err)
}

func (r *Reader) want(c byte) error {
	if r.at < len(r.text) && r.text[r.at] == c {
		r.at++
		return nil
	}
	got, err := r.skip()
	if err != nil {
		return r.torn(err)
	}
	if got != c {
		return r.errorf("expected %q, got %q", c, got)
	}
	r.take()
	return nil
}

// skip skips whitespace and comments, and returns the next byte or io.EOF.
func (r *Reader) skip() (byte, error) {
	if r.at < len(r.text) && !maySkip[r.text[r.at]] {
		return r.text[r.at], nil
	}
	for {
		c, err := r.peek()
		if err == io.EOF {
			return 0, err
		}
		if err != nil {
			return 0, r.errorf("%w", err)
		}
		switch {
		case c == ' ' || c == '\t' || c == '\n' || c == '\r', !r.json && (c == ',' || c == '\f'):
			r.take()
		case !r.json && c == ';', r.json && r.depth == 0 && (c == '#' || c == '/' && r.accept("//")):
			r.until(endsLine)
		case c == byteOrderMark[0] && r.accept(byteOrderMark):
		case !r.json && c == '#' && r.accept("#_"):
			if err := r.leaveOut(); err != nil {
				return 0, err
			}
		default:
			return c, nil
		}
	}
}

// leaveOut discards the value that follows #_, EDN's discard marker.
func (r *Reader) leaveOut() error {
	r.depth++
	if r.depth > maxDepth {
		return r.errorf("values are nested deeper than the limit of %d", maxDepth)
	}
	defer func() { r.depth-- }()
	if _, err := r.skip(); err != nil {
		return r.torn(err)
	}
	_, err := r.value()
	return err
}

// value reads the next value.
func (r *Reader) value() (v Value, err error) {
	err = r.read(&v)
	return v, err
}

// read reads the next value into v, which is zero.
func (r *Reader) read(v *Value) error {
	c, err := r.skip()
	if err != nil {
		return r.torn(err)
	}
	r.depth++
	if r.depth > maxDepth {
		return r.errorf("values are nested deeper than the limit of %d", maxDepth)
	}
	r.values++
	if r.values > MaxValues {
		return r.errorf("one event has more than the limit of %d values", MaxValues)
	}
	v.Line, v.Column = r.line, r.column()
	switch {
	case c == '"':
		err = r.quoted(v)
	case c == '[', c == '(' && !r.json:
		err = r.collection(v, Seq, closing(c))
	case c == '{':
		if err = r.collection(v, Map, '}'); err == nil {
			err = v.checkMap()
		}
	case r.json:
		err = r.literal(v)
	case c == '#':
		*v, err = r.dispatch(*v)
	case c == '\\':
		*v, err = r.char(*v)
	default:
		*v, err = r.atom(*v)
	}
	r.depth--
	return err
}

func closing(c byte) byte {
	if c == '(' {
		return ')'
	}
	return ']'
}

// collection reads the items of v, from its opening byte to its closing one.
func (r *Reader) collection(v *Value, kind Kind, end byte) error {
	r.take()
	r.deepest = max(r.deepest, r.depth)
	level := &r.levels[r.depth]
	from := len(*level)
	for {
		if r.json && kind == Map {
			if err := r.compactFields(level, from); err != nil {
				return err
			}
		}
		c, err := r.skip()
		if err != nil {
			return r.torn(err)
		}
		if c == end {
			r.take()
			v.Kind, v.Items = kind, slices.Clip((*level)[from:])
			return nil
		}
		if r.json && len(*level) > from {
			if err := r.want(','); err != nil {
				return err
			}
		}
		if r.json && kind == Map {
			if err := r.fieldName(push(level)); err != nil {
				return err
			}
		}
		if err := r.read(push(level)); err != nil {
			return err
		}
	}
}

func push(list *[]Value) *Value {
	*list = append(*list, Value{})
	return &(*list)[len(*list)-1]
}

// fieldName reads the name of a JSON field and its colon.
func (r *Reader) fieldName(v *Value) error {
	c, err := r.skip()
	if err != nil {
		return r.torn(err)
	}
	if c != '"' {
		return r.errorf("expected the name of a field in quotes, got %q", c)
	}
	v.Line, v.Column = r.line, r.column()
	if err := r.quoted(v); err != nil {
		return err
	}
	return r.want(':')
}

// smallMap is the largest number of items for which a map is checked for repeated keys by comparing
// them. For larger maps, hashing is faster.
const smallMap = 32

// checkMap refuses a map that lacks a value or names a key twice.
func (v *Value) checkMap() error {
	if len(v.Items)%2 != 0 {
		return v.Errorf("expected a value for every key of the map, got %d forms", len(v.Items))
	}
	type name struct {
		kind Kind
		text string
	}
	var seen map[name]bool
	if len(v.Items) > smallMap {
		seen = map[name]bool{}
	}
	for i := 0; i < len(v.Items); i += 2 {
		k, twice := &v.Items[i], false
		if seen != nil {
			twice = seen[name{k.Kind, k.Text}]
			seen[name{k.Kind, k.Text}] = true
		} else {
			for j := 0; j < i && !twice; j += 2 {
				twice = v.Items[j].Text == k.Text && v.Items[j].Kind == k.Kind
			}
		}
		if twice && len(k.Items) == 0 {
			return k.Errorf("key %s is given twice", k)
		}
	}
	return nil
}

// word reads up to the first byte that cannot be part of a name or a number.
func (r *Reader) word() string {
	if r.json {
		return r.until(endsJSONWord)
	}
	return r.until(endsWord)
}
