package guards

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
)

// The mutations of an effect, which is a value that an action stores.
const (
	keptOld   Change = "keeps its old value"
	oneMore   Change = "one more"
	oneLess   Change = "one less"
	wrongKey  Change = "another key"
	wrongSide Change = "wrong side"
)

var (
	// target matches the text before a stored value: a primed variable, a path of an EXCEPT, or a field.
	target = regexp.MustCompile(`\b(\w+)' = |!((?:\.\w+|\[[^\]]*\])+) = |[\[,]\s*(\w+) \|-> `)
	// numeric matches the targets that hold op numbers, offsets, generations and counts.
	numeric = regexp.MustCompile(`\b(applied|gen|boundary|start|end|settled|op|base|[gnop]|floor|done|first|held|got|segsSynced|bmsSynced|commit|proposed)$`)
	// consumer matches the key under which a bookmark is read or written.
	consumer = regexp.MustCompile(`\b[eo]\.key\b|\.(?:files|back)\[(k)\]|\.key = (k)\b`)
	side     = regexp.MustCompile(`\b(?:Max|Min)\(|\.(?:start|end|gen|settled|applied|boundary)\b|\bpin\[s\]|\bpull\[r\]\.f\b|\bp\.m\.`)
	opposite = map[string]string{
		"Max(": "Min(", "Min(": "Max(", ".start": ".end", ".end": ".start", ".gen": ".settled", ".settled": ".gen",
		".applied": ".boundary", ".boundary": ".applied", "pin[s]": "pin[r]", "pull[r].f": "rep[r]", "p.m.": "mem.",
	}
	// wholeState matches the values that replace all fields of a running replica's state.
	wholeState = regexp.MustCompile(`^(?:FreshState\(|\[GenerationStart\(|pull\[r\]\.f$)`)
	// noEffect matches the definitions of initial values, properties and clients' requests.
	noEffect = regexp.MustCompile(`Init$|TypeOK$|^No[A-Zw]|^NotSeen$|^Blank|^Never|^(?:Answer|Shown|Placed|AsContract|InstallAtomic|RefinesAgreement)$`)
)

// findEffects returns the mutations of the values that the actions of a module store. It skips `last` and
// the ghost variables, which only serve the properties.
func findEffects(module, text string) []Guard {
	var all []Guard
	code := masked(text)
	for _, d := range definitions(code) {
		if noEffect.MatchString(d.name) {
			continue
		}
		f := effectFinder{finder{module: module, name: d.name, text: code}}
		skipTo := 0
		for _, at := range target.FindAllStringSubmatchIndex(code[d.from:d.to], -1) {
			group := func(i int) string { return code[d.from:][max(0, at[2*i]):max(0, at[2*i+1])] }
			variable, path, field, from := group(1), group(2), group(3), d.from+at[1]
			to := f.valueEnd(from, d.to)
			switch {
			case from < skipTo:
			case variable == "last" || strings.HasPrefix(variable, "ghost_"):
				skipTo = to
			case variable != "":
				f.mutateValue(variable, variable, from, to)
			case path != "":
				f.mutateValue(path, "@", from, to)
			default:
				f.mutateValue(field, "", from, to)
			}
		}
		f.mutateKeys(d.from, d.to)
		all = append(all, f.found...)
	}
	return all
}

// effectFinder collects the mutations of the effects in one definition.
type effectFinder struct{ finder }

// valueEnd returns the end of the expression that starts at from: a comma or closing bracket of the
// enclosing expression, or a line that begins further left.
func (f *effectFinder) valueEnd(from, limit int) int {
	column, depth, to := from-1-strings.LastIndexByte(f.text[:from], '\n'), 0, from
	for ; to < limit; to++ {
		rest := f.text[to:limit]
		switch {
		case strings.ContainsRune("([{", rune(rest[0])) || strings.HasPrefix(rest, "<<"):
			depth++
		case strings.ContainsRune(")]}", rune(rest[0])) || strings.HasPrefix(rest, ">>"):
			depth--
		}
		outdented := rest[0] == '\n' && len(rest[1:])-len(strings.TrimLeft(rest[1:], " ")) < column
		if depth < 0 || depth == 0 && (rest[0] == ',' || outdented) {
			break
		}
	}
	_, to = trimmed(f.text, from, to)
	return to
}

// mutateValue mutates f.text[from:to], the new value of name. old is its old value, or "" in a new record.
func (f *effectFinder) mutateValue(name, old string, from, to int) {
	value := f.text[from:to]
	label := name + " = " + excerpt.Line(value, 60)
	if old != "" && !strings.HasPrefix(value, "["+old+" EXCEPT") { // the paths of an EXCEPT have their own mutations
		f.record(label, keptOld, from, to, old)
	}
	if wholeState.MatchString(value) && old != "" {
		for _, field := range []string{"bm", "start", "end", "boundary", "settled"} {
			instead := fmt.Sprintf("[%s EXCEPT !.%s = %s.%[2]s]", value, field, strings.Replace(old, "@", "rep[r]", 1))
			f.record(label, Change(field+" ")+keptOld, from, to, instead)
		}
	}
	if numeric.MatchString(name) && name != "held" { // that variable is a sequence, unlike the field
		f.record(label, oneMore, from, to, "("+value+") + 1")
		f.record(label, oneLess, from, to, "("+value+") - 1")
	}
	if at := side.FindStringIndex(value); at != nil && !target.MatchString(value) {
		f.record(label, wrongSide, from+at[0], from+at[1], opposite[value[at[0]:at[1]]])
	}
}

func (f *effectFinder) mutateKeys(from, to int) {
	for _, at := range consumer.FindAllStringSubmatchIndex(f.text[from:to], -1) {
		begin, end := from+max(at[0], at[2], at[4]), from+at[1]
		if at[2] >= 0 {
			end = from + at[3]
		}
		other := fmt.Sprintf(`(CHOOSE another \in Keys : another # %s \/ Keys = {another})`, f.text[begin:end])
		f.record(f.text[from+at[0]:from+at[1]], wrongKey, begin, end, other)
	}
}

// record adds a mutation. It numbers those that would have the same name.
func (f *effectFinder) record(label string, c Change, from, to int, instead string) {
	g := Guard{Module: f.module, Name: f.name, Text: label, Change: c, from: from, to: to, instead: instead}
	for n := 2; slices.ContainsFunc(f.found, func(h Guard) bool { return h.Text == g.Text && h.Change == c }); n++ {
		g.Text = fmt.Sprintf("%s (%d)", label, n)
	}
	f.found = append(f.found, g)
}
