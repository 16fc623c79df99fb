package replay

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// This file formats and parses actions as text: the name, the parameters, and then the op
// or read, if there is one.
//
//	Boot
//	Materialize n=3 commit k1 1
//	PowerLoss keep=p0+marker
//	Propose n=2 append 1 c1
//	Answer r=r2 poll k1 next 3 earliest

// opWords gives, for each kind of op, the order of its arguments in a scenario (a test script with
// one action per line). For example, "store k1 5 2" stores offset 5 of generation 2 for consumer k1.
//
// Two kinds may have one more word. An append ends with the client's name if the client has a session. A
// store ends with "bare" if the client does not send the generation in which it read the offset.
var opWords = map[string][]string{
	"append": {"n"}, "store": {"key", "o", "g"}, "commit": {"key", "n"}, "delete": {"key"}, "advance": {"o"}, "purge": {"g"}, "other": {},
}

// readWords gives, for each kind of client read, the order of its arguments in a scenario (a test
// script with one action per line). An example is "poll k1 next 3 earliest".
var readWords = map[string][]string{
	"poll": {"key", "strategy", "max", "reset"}, "get": {"key"}, "list": {"which"},
}

// textFields lists the fields of ops and read requests that are parsed as strings in an action's
// text. All other fields are numbers.
var textFields = []string{"key", "strategy", "reset", "which"}

// Words formats a TLA+ action as one line of a test script, such as "Materialize n=3 append 1". It
// omits the parameters that can be derived from the state when the script runs.
func Words(a *behaviours.Act) string {
	words := []string{string(a.Action)}
	if r, ok := a.With["r"].(string); ok {
		words = append(words, "r="+r)
	}
	for _, name := range slices.Sorted(maps.Keys(a.With)) {
		if name == "r" {
			continue
		}
		switch v := a.With[name].(type) {
		case float64:
			if a.Action != observe.Boot && a.Action != observe.PowerLoss || name == "kept" || name == "applied" {
				words = append(words, fmt.Sprintf("%s=%d", name, int(v)))
			}
		case string:
			words = append(words, name+"="+v)
		default:
			if x := (snapshotPoint{}); name == "x" && decode(name, v, &x) == nil { // the offered snapshot
				words = append(words, fmt.Sprintf("n=%d g=%d floor=%d", x.Op, x.Generation, x.Floor))
			}
		}
	}
	o, q := operandsOf(a)
	words = appendOperand(words, o.Kind, opWords[o.Kind], o)
	if o.hasSession() {
		words = append(words, o.Client)
	}
	if o.Bare {
		words = append(words, "bare")
	}
	return strings.Join(appendOperand(words, q.Kind, readWords[q.Kind], q), " ")
}

// appendOperand formats a log op or a client read for a line of a test script. It appends kind to the
// slice words, followed by the values of the named fields of the struct operand. If kind is empty, it
// appends nothing.
func appendOperand(words []string, kind string, names []string, operand any) []string {
	if kind == "" {
		return words
	}
	words = append(words, kind)
	v := reflect.ValueOf(operand)
	for _, name := range names {
		f, _ := recordTypeOf(v.Type()).field(name)
		words = append(words, fmt.Sprint(v.FieldByIndex(f.index)))
	}
	return words
}

// Action parses one line of a test script, already split at spaces, into a TLA+ action. An example is
// "Materialize n=3 append 1". It is the inverse of Words. n is the size of the replica group, or 0
// for a single replica. On an error, the result "at" is the index of the offending word.
func Action(words []string, design string, n int) (a *behaviours.Act, at int, err error) {
	a = &behaviours.Act{With: map[string]any{}}
	a.Action = observe.Action(words[0])
	needs, ok := Parameters(design, n > 0)[a.Action]
	if !ok {
		return nil, 0, fmt.Errorf("action %q is not a specification action that can be replayed", words[0])
	}
	for at = 1; at < len(words); at++ {
		name, value, ok := strings.Cut(words[at], "=")
		if !ok {
			break
		}
		switch {
		case name == "r", name == "of":
			a.With[name] = value
			id, err := replicaOf(name, value, n)
			if err != nil {
				return nil, at, err
			}
			if name == "r" {
				a.Replica = id
			}
		case slices.Contains(textParameters, name):
			a.With[name] = value
		default:
			if a.With[name], err = parseNumber(name, value, 0); err != nil {
				return nil, at, err
			}
		}
	}
	if at < len(words) {
		if at, err = parseOperand(a, words, at); err != nil {
			return nil, at, err
		}
	}
	if err := checkRequired(a, needs); err != nil {
		return nil, 0, err
	}
	return a, len(words), nil
}

// parseOperand parses the log op or client read that ends a line of a test script, such as "append
// 1". It starts at words[from], and stores the result in the parameters of action a.
func parseOperand(a *behaviours.Act, words []string, from int) (at int, err error) {
	kind, rest := words[from], words[from+1:]
	o := map[string]any{"k": kind}
	fields, ok := opWords[kind]
	if read, is := readWords[kind]; is {
		o = map[string]any{"f": kind}
		a.With["q"], fields, ok = o, read, true
	} else {
		a.With["o"] = o
	}
	if len(rest) == len(fields)+1 {
		switch last := rest[len(fields)]; {
		case kind == "append":
			o["id"], rest = last, rest[:len(fields)]
		case kind == "store" && last == "bare":
			o["bare"], rest = true, rest[:len(fields)]
		}
	}
	if parsed, _ := operandsOf(a); !ok || len(rest) != len(fields) || parsed.Client != "" && !parsed.hasSession() {
		return from, fmt.Errorf("op %q: must be one of %v followed by its arguments", strings.Join(words[from:], " "), slices.Sorted(maps.Keys(opWords)))
	}
	for i, field := range fields {
		word, at := rest[i], from+1+i
		switch {
		case field == "key":
			if o[field] = any(word); word != keyName(keyOf(word)) {
				return at, fmt.Errorf("key %q: must be k followed by a number, such as k1", word)
			}
		case slices.Contains(textFields, field):
			o[field] = any(word)
		default:
			least := 0
			if kind == "advance" || kind == "store" && field == "g" {
				least = -1 // -1 means the log end in an advance, and no generation in a store
			}
			if o[field], err = parseNumber(field, word, least); err != nil {
				return at, err
			}
		}
	}
	return from, checkSupported(a)
}
