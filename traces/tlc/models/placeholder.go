package models

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

var (
	rePlaceholder = regexp.MustCompile(`\{([^{}]+)\}`)
	reValueWords  = regexp.MustCompile(`^(.+?) \((\S+: [^()]+)\)$`)
	reSum         = regexp.MustCompile(`^(.+) ([+-]) (\d+)$`)
	reSelector    = regexp.MustCompile(`^(?:\.(\w+)|\[(\d+)\])`)
	reReplica     = regexp.MustCompile(`\breplica r(\d+)`)
	reRange       = regexp.MustCompile(`\d+\.\.\d+`)
)

// fill replaces the placeholders in the words of a comment, such as {b.end - 1} or {s (1: the leader)}. It returns their
// expressions too, and reports whether all of them have a value.
func fill(words string, valueOf func(string) (tlc.Value, bool)) (text string, used []string, ok bool) {
	ok = true
	text = rePlaceholder.ReplaceAllStringFunc(words, func(placeholder string) string {
		expression, names := cutValueWords(placeholder[1 : len(placeholder)-1])
		v, found := valueOf(expression)
		if sum := reSum.FindStringSubmatch(expression); !found && sum != nil {
			v, _ = valueOf(sum[1])
			n, errValue := strconv.Atoi(v.Text)
			addend, errAddend := strconv.Atoi(sum[2] + sum[3])
			v, found = tlc.Value{Text: strconv.Itoa(n + addend)}, errValue == nil && errAddend == nil
		}
		ok, used = ok && found, append(used, expression)
		return names.show(v)
	})
	text = reRange.ReplaceAllStringFunc(text, func(numbers string) string {
		if first, last, _ := strings.Cut(numbers, ".."); first == last {
			return first
		}
		return numbers
	})
	return excerpt.Message(reReplica.ReplaceAllString(text, "replica $1")), used, ok
}

// valueWords maps values, in TLA+ notation, to the words that stand for them.
type valueWords map[string]string

// cutValueWords removes a suffix such as " (-1: none, 1: the leader)".
func cutValueWords(text string) (string, valueWords) {
	match := reValueWords.FindStringSubmatch(text)
	if match == nil {
		return text, nil
	}
	words := valueWords{}
	for pair := range strings.SplitSeq(match[2], ", ") {
		value, word, _ := strings.Cut(pair, ": ")
		words[value] = word
	}
	return match[1], words
}

func (w valueWords) show(v tlc.Value) string {
	if word, ok := w[v.String()]; ok {
		return word
	}
	return strings.Trim(v.String(), `"`)
}

// bindings holds the names that a placeholder may use.
type bindings []tlc.Named

// valueOf returns the value of a name with selectors, such as m.applied.
func (b bindings) valueOf(expression string) (tlc.Value, bool) {
	name := reWord.FindString(expression)
	i := slices.IndexFunc(b, func(n tlc.Named) bool { return n.Name == name })
	if i < 0 {
		return tlc.Value{}, false
	}
	v, ok := b[i].Parsed(), true
	for rest := strings.TrimPrefix(expression, name); ok && rest != ""; {
		match := reSelector.FindStringSubmatch(rest)
		if match == nil {
			return v, false
		}
		if index, _ := strconv.Atoi(match[2]); v.Shape == tlc.Tuple && index >= 1 && index <= len(v.Items) {
			v = v.Items[index-1]
		} else {
			v, ok = v.Field(match[1])
		}
		rest = rest[len(match[0]):]
	}
	return v, ok
}
