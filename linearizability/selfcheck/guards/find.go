package guards

import (
	"regexp"
	"slices"
	"strings"
)

var (
	comment    = regexp.MustCompile(`(?s)\(\*.*?\*\)|\\\*[^\n]*`)
	definition = regexp.MustCompile(`(?m)^([A-Za-z]\w*)(\([^=\n]*\))?[ \t]*==`)
	ending     = regexp.MustCompile(`(?m)^(-{4,}|={4,}|(VARIABLE|CONSTANT|RECURSIVE|ASSUME|THEOREM|EXTENDS|LOCAL|INSTANCE)\b)`)
	word       = regexp.MustCompile(`[A-Za-z]\w*`)
	// bullet matches the /\ that starts an item of a conjunction list.
	bullet     = regexp.MustCompile(`^(?:.*(?:\\/|\bIN|\bTHEN|\bELSE|==|:|->))?\s*(/\\) `)
	uses       = regexp.MustCompile(`\b(?:EXTENDS|INSTANCE)\b([^\n]*(?:,\s*\n[^\n]*)*)`)
	filter     = regexp.MustCompile(`\{\s*\w+ \\in `)
	branch     = regexp.MustCompile(`\b(IF|THEN)\b`)
	limit      = regexp.MustCompile(`^(May\w+(\([^()]*\))?'?|Taken|Shaped)$`)
	singleWord = regexp.MustCompile(`^\w+$`)
)

// A span locates a TLA+ definition in a module's text; text[from:to] is its body.
type span struct {
	name     string
	from, to int
}

// masked replaces comments with spaces and preserves all byte offsets.
func masked(text string) string {
	return comment.ReplaceAllStringFunc(text, func(c string) string {
		return strings.Map(func(r rune) rune {
			if r == '\n' {
				return r
			}
			return ' '
		}, c)
	})
}

// definitions returns the definitions in a module's text, except module instances. Comments must
// already be blanked out.
func definitions(text string) []span {
	var out []span
	at := definition.FindAllStringSubmatchIndex(text, -1)
	for i, d := range at {
		to := len(text)
		if i+1 < len(at) {
			to = at[i+1][0]
		}
		if e := ending.FindStringIndex(text[d[1]:to]); e != nil {
			to = d[1] + e[0]
		}
		if !strings.HasPrefix(strings.TrimSpace(text[d[1]:to]), "INSTANCE") {
			out = append(out, span{text[d[2]:d[3]], d[1], to})
		}
	}
	return out
}

// nextStateNames returns the names of the TLA+ definitions that refer to the next state (to a primed
// variable, for example), directly or through other definitions. It reads only the modules named in
// scope, because other modules may define the same names differently.
func nextStateNames(modules map[string]string, scope map[string]bool) map[string]bool {
	bodies := map[string][]string{}
	for name := range scope {
		m := masked(modules[name])
		for _, d := range definitions(m) {
			bodies[d.name] = append(bodies[d.name], m[d.from:d.to])
		}
	}
	out := map[string]bool{}
	for {
		before := len(out)
		for name, list := range bodies {
			for _, b := range list {
				if !out[name] && !isStatePredicate(b, out) {
					out[name] = true
				}
			}
		}
		if len(out) == before {
			return out
		}
	}
}

// isStatePredicate reports whether TLA+ text without comments refers only to the current state.
func isStatePredicate(text string, next map[string]bool) bool {
	return !strings.Contains(text, "'") && !strings.Contains(text, "[]") &&
		!slices.ContainsFunc(word.FindAllString(text, -1), func(w string) bool { return w == "UNCHANGED" || next[w] })
}

// Find returns, for each TLA+ module, the conditions that mutation testing will weaken or negate.
// The map "modules" holds each module's text by name.
//
// A condition is a conjunct that does not mention the next state, the test of an IF, or the filter
// of a set. A definition whose name is in "properties" counts as one condition. Find skips initial
// states, defect switches, and conditions that only bound a model's size, such as MayCrash. It also
// skips the operators Taken and Shaped, which are only hooks for generating test cases.
func Find(modules map[string]string, properties map[string]bool) map[string][]Guard {
	imports := importsOf(modules)
	out := map[string][]Guard{}
	for name, text := range modules {
		scope := map[string]bool{}
		read(imports, name, scope)
		out[name] = find(name, text, nextStateNames(modules, scope), properties)
	}
	return out
}

// find returns the conditions in one TLA+ module that mutation testing will weaken or negate. The set
// "next" names the definitions that refer to the next state; conditions that use them are skipped.
func find(module, text string, next, properties map[string]bool) []Guard {
	m := masked(text)
	var out []Guard
	for _, d := range definitions(m) {
		f := finder{module: module, name: d.name, text: m, next: next}
		switch {
		case strings.HasSuffix(d.name, "Init"):
		case properties[d.name]:
			from, to := trimmed(m, d.from, d.to)
			f.add(from, to, Always, "TRUE")
		default:
			f.conjunctions(d.from, d.to)
			f.conditions(d.from, d.to)
			f.filters(d.from, d.to)
		}
		slices.SortFunc(f.found, func(a, b Guard) int { return a.from - b.from })
		for _, g := range f.found {
			if g.Change == Turned {
				g.instead = "~(" + text[g.from:g.to] + ")"
			}
			out = append(out, g)
		}
	}
	return out
}

// importsOf maps each module to the names that it extends or instantiates.
func importsOf(modules map[string]string) map[string][]string {
	imports := map[string][]string{}
	for name, text := range modules {
		var names []string
		for _, u := range uses.FindAllStringSubmatch(masked(text), -1) {
			names = append(names, word.FindAllString(u[1], -1)...)
		}
		imports[name] = names
	}
	return imports
}

// read adds a module and its transitive imports to the set seen.
func read(imports map[string][]string, name string, seen map[string]bool) {
	if names, ok := imports[name]; ok && !seen[name] {
		seen[name] = true
		for _, n := range names {
			read(imports, n, seen)
		}
	}
}

// finder collects the guards (conditions that can be mutated) of one TLA+ definition. It searches
// the module's text, in which comments are blanked out.
type finder struct {
	module, name, text string
	next               map[string]bool
	found              []Guard
}

func (f *finder) add(from, to int, c Change, instead string) {
	said := strings.Join(strings.Fields(f.text[from:to]), " ")
	if said != "TRUE" && !limit.MatchString(said) {
		f.found = append(f.found, Guard{Module: f.module, Name: f.name, Text: said, Change: c, from: from, to: to, instead: instead})
	}
}

// conjunctions collects conditions for mutation testing from the TLA+ source f.text[from:to]. It
// takes each item of a bulleted /\ list that does not mention the next state.
func (f *finder) conjunctions(from, to int) {
	for at := from; at < to; {
		end := at + strings.IndexByte(f.text[at:], '\n')
		line := f.text[at:end]
		b := bullet.FindStringSubmatchIndex(line)
		if b == nil {
			at = end + 1
			continue
		}
		column := b[2]
		if at == from { // the line starts with the name of the definition
			column += at - 1 - strings.LastIndexByte(f.text[:at], '\n')
		}
		begin := at + b[3]
		stop := f.extent(begin, to, column)
		if x, y := trimmed(f.text, begin, stop); x < y && isStatePredicate(f.text[x:y], f.next) {
			f.add(x, y, Dropped, "TRUE")
			at = max(stop, end+1)
			continue
		}
		at = end + 1
	}
}

// extent returns the end of a conjunct whose bullet is in the given column. It ends before
// the next line that is indented no further, or at an unmatched closing bracket.
func (f *finder) extent(begin, to, column int) int {
	stop := to
	for at := begin; ; {
		n := strings.IndexByte(f.text[at:to], '\n')
		if n < 0 {
			break
		}
		at += n + 1
		rest := f.text[at:to]
		if e := strings.IndexByte(rest, '\n'); e >= 0 {
			rest = rest[:e]
		}
		if s := strings.TrimLeft(rest, " "); s != "" && len(rest)-len(s) <= column {
			stop = at
			break
		}
	}
	depth := 0
	for i := begin; i < stop; i++ {
		switch f.text[i] {
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			depth--
			if depth < 0 {
				return i
			}
		}
	}
	return stop
}

// conditions collects the conditions of the IF expressions in the TLA+ source f.text[from:to], so that
// mutation testing can negate them. It skips an IF inside a condition that was already collected.
func (f *finder) conditions(from, to int) {
	var open []int
	for _, b := range branch.FindAllStringIndex(f.text[from:to], -1) {
		if f.text[from+b[0]:from+b[1]] == "IF" {
			open = append(open, from+b[1])
			continue
		}
		if len(open) == 0 {
			continue
		}
		x, y := trimmed(f.text, open[len(open)-1], from+b[0])
		open = open[:len(open)-1]
		if !f.inside(x, y) && isStatePredicate(f.text[x:y], f.next) && !singleWord.MatchString(f.text[x:y]) {
			f.add(x, y, Turned, "")
		}
	}
}

// inside reports whether the TLA+ source f.text[from:to] is part of a larger condition that has
// already been selected for mutation testing.
func (f *finder) inside(from, to int) bool {
	return slices.ContainsFunc(f.found, func(g Guard) bool { return g.from <= from && to <= g.to })
}

// filters finds the predicates P of set filters {x \in S : P}.
func (f *finder) filters(from, to int) {
	for _, b := range filter.FindAllStringIndex(f.text[from:to], -1) {
		depth, colon := 1, 0
		for i := from + b[0] + 1; i < to && depth > 0; i++ {
			switch f.text[i] {
			case '(', '[', '{':
				depth++
			case ')', ']', '}':
				depth--
			case ':':
				if depth == 1 && colon == 0 {
					colon = i + 1
				}
			}
			if depth > 0 || colon == 0 {
				continue
			}
			if x, y := trimmed(f.text, colon, i); !f.inside(x, y) && isStatePredicate(f.text[x:y], f.next) {
				f.add(x, y, Dropped, "TRUE")
			}
		}
	}
}

// trimmed narrows a range of text to exclude surrounding white space.
func trimmed(text string, from, to int) (int, int) {
	from += len(text[from:to]) - len(strings.TrimLeft(text[from:to], " \n\t"))
	return from, from + len(strings.TrimRight(text[from:to], " \n\t"))
}
