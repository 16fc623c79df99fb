package models

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

// reCaption matches a comment that has words for an action, a part of the state or a failed condition. spec/README.md
// describes the three kinds.
var reCaption = regexp.MustCompile(`(?m)^\\\* (STEP|STATE|HARM) +(.+?)  +(.+?)\s*$`)

type caption struct{ key, words string }

// hiddenState stands in place of the words for a part of the state that is not shown.
const hiddenState = "-"

func captionsIn(text, kind string) (list []caption) {
	for _, match := range reCaption.FindAllStringSubmatch(text, -1) {
		if match[1] == kind {
			list = append(list, caption{match[2], match[3]})
		}
	}
	return list
}

// addCaptions puts the steps of a counterexample into the words of module root and of those that it extends.
func addCaptions(dirs []string, root string, trace []tlc.Step) {
	if len(trace) == 0 {
		return
	}
	var steps []caption
	var states stateCaptions
	withComments := func(text string) (string, string) {
		_, extended := extendedOnly(text)
		return text, extended
	}
	// Without a module's text, its steps keep their TLA+ notation.
	_ = walkModules(dirs, root, withComments, func(_, text string) {
		steps = append(steps, captionsIn(text, "STEP")...)
		states = append(states, captionsIn(text, "STATE")...)
	})
	for i := 1; i < len(trace); i++ {
		s := &trace[i]
		if j := slices.IndexFunc(steps, func(c caption) bool { return c.key == s.Action }); j >= 0 {
			if text, _, ok := fill(steps[j].words, bindings(s.Arguments).valueOf); ok {
				s.Caption = text
			}
		}
		if states != nil {
			s.Effects = states.effects(trace[i-1], *s)
		}
	}
}

// stateCaptions holds STATE comments. Of two that match, the first counts.
type stateCaptions []caption

// effects returns a line for each change between two states. The result is not nil.
func (list stateCaptions) effects(before, after tlc.Step) []string {
	lines := []string{}
	for _, b := range slices.SortedFunc(slices.Values(after.State), func(a, b tlc.Binding) int { return cmp.Compare(a.Name, b.Name) }) {
		old, _ := before.Lookup(b.Name)
		lines = append(lines, list.changes([]string{b.Name}, old.Sorted(), b.Value.Sorted())...)
	}
	return lines
}

// changes describes how one part of the state changes. Its path is a variable, followed by selectors such as "[0]" and ".end".
func (list stateCaptions) changes(path []string, was, is tlc.Value) (lines []string) {
	if was.String() == is.String() {
		return nil
	}
	for _, c := range list {
		if lines, ok := c.describe(path, was, is); ok {
			return lines
		}
	}
	if parts := selectors(is); parts != nil && slices.Equal(parts, selectors(was)) {
		for i, part := range parts {
			lines = append(lines, list.changes(append(slices.Clip(path), part), was.Items[i], is.Items[i])...)
		}
		return lines
	}
	state := func(v tlc.Value) tlc.Step {
		return tlc.Step{State: []tlc.Binding{{Name: strings.Join(path, ""), Value: v}}}
	}
	for _, change := range tlc.Diff(state(was), state(is)) {
		lines = append(lines, excerpt.Message(change.String()))
	}
	return lines
}

// selectors returns the selector of each component of a record, function or tuple.
func selectors(v tlc.Value) (list []string) {
	for i := range v.Items {
		switch v.Shape {
		case tlc.Record:
			list = append(list, "."+v.Keys[i].Text)
		case tlc.Function:
			list = append(list, "["+v.Keys[i].String()+"]")
		case tlc.Tuple:
			list = append(list, "["+strconv.Itoa(i+1)+"]")
		}
	}
	return list
}

var rePathPart = regexp.MustCompile(`\[\w+\]|\.?\w+`)

// matchPath binds the names in the brackets of a pattern such as row[p].owner.
func matchPath(pattern string, path []string) (names bindings, ok bool) {
	ok = slices.EqualFunc(rePathPart.FindAllString(pattern, -1), path, func(want, have string) bool {
		if want[0] != '[' || have[0] != '[' {
			return want == have
		}
		names = append(names, tlc.Named{Name: want[1 : len(want)-1], Value: have[1 : len(have)-1]})
		return true
	})
	return names, ok
}

// describe puts a change into the words of a STATE comment, and reports whether the comment applies to it.
func (c caption) describe(path []string, was, is tlc.Value) ([]string, bool) {
	element, pattern, isSet := strings.Cut(c.key, ` \in `)
	if !isSet {
		pattern = c.key
	}
	names, ok := matchPath(pattern, path)
	if !ok || c.words == hiddenState {
		return nil, ok
	}
	label, values := cutValueWords(c.words)
	change := values.show(was) + " → " + values.show(is)
	if isSet && was.Shape == tlc.Set && is.Shape == tlc.Set {
		var each string
		label, each, _ = strings.Cut(c.words, ": ")
		change = setChange(was, is, func(item tlc.Value) string {
			text, _, ok := fill(each, append(bindings{{Name: element, Value: item.String()}}, names...).valueOf)
			if !ok || text == "" {
				return item.Plain()
			}
			return text
		})
	}
	label, _, ok = fill(label, names.valueOf)
	return []string{label + ": " + excerpt.Message(change)}, ok
}

// setChange lists the elements that a set loses and gains.
func setChange(was, is tlc.Value, show func(tlc.Value) string) string {
	onlyIn := func(set, other tlc.Value, sign string) (list []string) {
		for _, item := range set.Items {
			if !slices.ContainsFunc(other.Items, func(v tlc.Value) bool { return v.String() == item.String() }) {
				list = append(list, sign+show(item))
			}
		}
		return list
	}
	return strings.Join(append(onlyIn(was, is, "− "), onlyIn(is, was, "+ ")...), "; ")
}
