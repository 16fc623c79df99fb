package form

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"purgelab/internal/excerpt"
)

// number matches an EDN number as Clojure prints it, including ratios.
var number = regexp.MustCompile(`^[+-]?[0-9]+(N|x[0-9a-fA-F]+|/[0-9]+|(\.[0-9]*)?([eE][+-]?[0-9]+)?M?)$`)

// symbol matches an EDN symbol: a name, perhaps with a namespace.
var symbol = regexp.MustCompile(`^[^0-9:#'\x60~^@\\][^\x60~^@\\]*$`)

// literal reads a JSON number, true, false or null.
func (r *Reader) literal(v *Value) error {
	v.Text = r.word()
	switch {
	case natural(v.Text):
		v.Kind = Number
	case v.Text == "null":
		v.Kind = Nil
	case v.Text == "true" || v.Text == "false":
		v.Kind = Bool
	case v.Text != "" && strings.IndexByte("-0123456789", v.Text[0]) >= 0 && json.Valid([]byte(v.Text)):
		v.Kind = Number
	default:
		return r.badWord(v, "a JSON value")
	}
	return nil
}

// natural reports whether s is the most common form of number: digits without a leading zero.
func natural(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return len(s) == 1 || len(s) > 1 && s[0] != '0'
}

// badWord returns the error for an invalid token. If the end of the input cut the token short, it
// reports that instead.
func (r *Reader) badWord(v *Value, want string) error {
	if _, err := r.peek(); err != nil && (r.depth > 1 || err != io.EOF) {
		return r.torn(err)
	}
	return v.Errorf("expected %s, got %s", want, r.shown(v.Text))
}

// shown returns the text to quote in an error: word, or the next byte if word is empty.
func (r *Reader) shown(word string) string {
	if word == "" {
		c, _ := r.peek()
		word = string(rune(c))
	}
	return strconv.Quote(excerpt.Head(word, 30))
}

// atom reads a number, a keyword, a symbol, nil, true or false.
func (r *Reader) atom(v Value) (Value, error) {
	v.Text = r.word()
	name, keyword := strings.CutPrefix(v.Text, ":")
	switch {
	case v.Text == "":
		return v, v.Errorf("expected a value, got %s", r.shown(""))
	case v.Text == "nil":
		v.Kind, v.Text = Nil, ""
	case v.Text == "true" || v.Text == "false":
		v.Kind = Bool
	case natural(v.Text), !keyword && number.MatchString(v.Text):
		v.Kind = Number
		v.Text = strings.TrimRight(strings.TrimPrefix(v.Text, "+"), "NM")
	case keyword && name != "" && !strings.HasPrefix(name, ":"):
		v.Kind, v.Text = Keyword, name
	case symbol.MatchString(v.Text) && !startsNumber(v.Text):
		v.Kind = Symbol
	default:
		return v, r.badWord(&v, "a number, a keyword or a name")
	}
	return v, nil
}

// startsNumber reports whether s begins like a number, unlike symbols such as + or -x.
func startsNumber(s string) bool {
	return len(s) > 1 && (s[0] == '-' || s[0] == '+') && s[1] >= '0' && s[1] <= '9'
}

// dispatch reads an EDN value that begins with #.
func (r *Reader) dispatch(v Value) (Value, error) {
	r.take()
	c, err := r.peek()
	switch {
	case err != nil:
		return v, r.torn(err)
	case c == '{':
		err = r.collection(&v, Set, '}')
		return v, err
	case c == '"': // a regular expression, whose escapes are not a string's
		v.Kind = String
		v.Text, _, err = r.rawString(&v)
		return v, err
	case c == '\'': // a var
		r.take()
		return r.atom(v)
	case c == ':': // the namespace of a map's keys
		r.word()
		return r.value()
	case c == '#':
		r.take()
		v.Kind, v.Text = Number, "##"+r.word()
		if v.Text != "##NaN" && v.Text != "##Inf" && v.Text != "##-Inf" {
			return v, v.Errorf("expected ##NaN, ##Inf or ##-Inf, got %s", r.shown(v.Text))
		}
		return v, nil
	}
	if tag := r.word(); !symbol.MatchString(tag) {
		return v, v.Errorf("expected the tag of a value after #, got %s", r.shown(tag))
	}
	if _, err := r.skip(); err != nil {
		return v, r.torn(err)
	}
	return r.value()
}

// char reads a character such as \a, \newline or \u0041.
func (r *Reader) char(v Value) (Value, error) {
	r.take()
	v.Kind = Char
	c, err := r.peek()
	if err != nil {
		return v, r.torn(err)
	}
	if v.Text = r.word(); v.Text == "" { // the character is a delimiter
		v.Text = string(rune(c))
		r.take()
		return v, nil
	}
	if named, ok := map[string]string{"newline": "\n", "space": " ", "tab": "\t", "return": "\r"}[v.Text]; ok {
		v.Text = named
	} else if code, err := strconv.ParseUint(strings.TrimPrefix(v.Text, "u"), 16, 16); err == nil && len(v.Text) == 5 && v.Text[0] == 'u' {
		v.Text = string(rune(code))
	} else if utf8.RuneCountInString(v.Text) != 1 {
		return v, v.Errorf(`expected one character after \, got %s`, r.shown(v.Text))
	}
	return v, nil
}

// quoted reads a string. It decodes escapes with encoding/json, whose escapes include EDN's.
func (r *Reader) quoted(v *Value) error {
	raw, plain, err := r.rawString(v)
	v.Kind, v.Text = String, raw
	if plain || err != nil {
		return err
	}
	b := []byte{'"'}
	for _, c := range []byte(raw) {
		if c < ' ' && !r.json { // EDN lets a string go over lines
			b = fmt.Appendf(b, `\u%04x`, c)
		} else {
			b = append(b, c)
		}
	}
	var text string
	if err := json.Unmarshal(append(b, '"'), &text); err != nil {
		return v.Errorf("%s", err)
	}
	v.Text = text
	return nil
}

// rawString reads the text between the quotes of string v. plain reports that the text has no
// escapes or control characters.
func (r *Reader) rawString(v *Value) (raw string, plain bool, err error) {
	r.at++
	raw = r.until(endsPlainText)
	if r.at < len(r.text) && r.text[r.at] == '"' {
		r.at++
		return raw, true, nil
	}
	b := []byte(raw)
	for escaped := false; ; {
		c, err := r.peek()
		switch {
		case err != nil:
			return "", false, r.torn(err)
		case r.json && (c == '\n' || c == '\r'):
			return "", false, r.errorf("the string at column %d is not closed: the line is cut off", v.Column)
		}
		r.take()
		if c == '"' && !escaped {
			return string(b), false, nil
		}
		b = append(b, c)
		escaped = c == '\\' && !escaped
	}
}
