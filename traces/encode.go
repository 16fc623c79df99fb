package traces

import (
	"bufio"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file encodes the steps and logs of a batch for TLC. Its parser, SANY, takes longer to
// parse a record than TLC takes to validate it, but reads a string of any length as one token.
// Steps and logs are therefore strings of fixed-width decimal numbers, and the module defines
// operators that TLC evaluates once to decode them:
//
//	TraceNumber(t, i)  number i of the string t, counted from 0
//	TraceWord(t, i)    the TLA+ value whose index is that number
//	TraceEvent(t, i)   the step that begins there: its shape, its fields, and padding
//	TracePieces        for each piece, the steps of its current part
//	TraceCarried       for each piece, the states in which that part begins; empty for the first
//	TraceLogs          for each piece, its sequences of ops
//	TraceAsked         for each piece, the requests of each incarnation
//
// A number n is written as n + 1, because some are -1.

// An encoder converts the trace steps and committed logs for one TLC run into strings of digits. TLC
// parses those much faster than the same data written as TLA+ records.
type encoder struct {
	shapes   []shape
	shapeAt  map[shapeKey]int // indexes into shapes
	words    []string         // TLA+ values
	wordAt   map[string]int
	pieces   [][][]int // the encoded steps, indexed by job and step
	logs     [][][]int // the encoded logs, indexed by job and sequence of ops
	requests [][][]int // the encoded requests, indexed by job and incarnation
	// The states in which the parts begin; see carry.go.
	carried    [][]fragment
	itemShapes []itemShape
	stepSize   int // the length of the longest step
	largest    int // the largest number
}

// A shape is the layout of the TLA+ record that represents a trace step: an action name and a list
// of fields. It also counts the steps with this layout, so that the decoder can test for frequent
// layouts first.
type shape struct {
	shapeKey
	fields []string
	count  int
}

// A shapeKey identifies the layout of the TLA+ record that represents a trace step. The layout
// depends on the step's action, and on whether the step names a consumer's bookmark.
type shapeKey struct {
	name  string
	keyed bool
}

func encode(batch []*job) *encoder {
	e := &encoder{shapeAt: map[shapeKey]int{}, wordAt: map[string]int{}}
	for _, j := range batch {
		steps := make([][]int, j.to-j.from)
		for i := range steps {
			steps[i] = e.step(&j.steps[j.from+i])
			e.stepSize = max(e.stepSize, len(steps[i]))
		}
		e.pieces = append(e.pieces, steps)
		logs := make([][]int, len(j.log))
		for i, log := range j.log {
			for _, o := range log {
				logs[i] = append(logs[i], e.word(o))
			}
		}
		e.logs = append(e.logs, logs)
		e.requests = append(e.requests, e.encodeRequests(j.requests))
		e.carried = append(e.carried, e.carry(j.carried))
	}
	return e
}

func (e *encoder) step(s *step) []int {
	of := shapeKey{s.recordName(), s.Key != "" && slices.Contains(s.reads, "key")}
	k, ok := e.shapeAt[of]
	if !ok {
		k = len(e.shapes)
		e.shapeAt[of] = k
		e.shapes = append(e.shapes, shape{shapeKey: of, fields: s.fields()})
	}
	sh := &e.shapes[k]
	sh.count++
	out := make([]int, 0, 1+len(sh.fields))
	out = append(out, e.number(k))
	for _, f := range sh.fields {
		switch f {
		case "k":
			out = append(out, e.word(`"`+s.Kind+`"`))
		case "key":
			out = append(out, e.word(`"`+s.Key+`"`))
		case "does":
			out = append(out, e.word(s.does))
		default:
			out = append(out, e.number(int(s.number(f))))
		}
	}
	return out
}

// recordName returns the action name that TLC sees for a trace step. If the step is illegal because
// its incarnation has ended, the name gets the suffix "Ended". No action has such a name, so TLC
// rejects the trace at that step.
func (s *step) recordName() string {
	if s.ended {
		return string(s.Action) + "Ended"
	}
	return string(s.Action)
}

// fields returns the field names of the TLA+ record that represents this trace step. These are the
// fields that TLC needs to validate it. The field "key" is omitted if the step has no key.
func (s *step) fields() []string {
	return slices.DeleteFunc(slices.Clone(s.reads), func(f string) bool { return f == "key" && s.Key == "" })
}

func (e *encoder) number(n int) int {
	e.largest = max(e.largest, n)
	return n
}

func (e *encoder) word(text string) int {
	n, ok := e.wordAt[text]
	if !ok {
		n = len(e.words)
		e.words = append(e.words, text)
		e.wordAt[text] = n
	}
	return e.number(n)
}

// perText is the number of steps or ops that are encoded in one string of a generated TLA+ module.
// The limit keeps the module's lines readable.
const perText = 50

func (e *encoder) write(b *bufio.Writer) {
	width := len(strconv.Itoa(e.largest + 1))
	width += width % 2
	e.writeNumbers(b, width)
	e.writeShapes(b)
	texts(b, "TraceTexts", len(e.pieces), func(i int) (numbers []int, size int) {
		return padded(e.pieces[i], e.stepSize), e.stepSize
	}, width)
	fmt.Fprintf(b, "TracePieces == [p \\in DOMAIN TraceTexts |-> TraceRead(TraceTexts[p], %d, TraceEvent)] \\o <<>>\n", e.stepSize)
	e.writeCarried(b, width)
	writeLists(b, "TraceLogs", e.logs, 1, "TraceWord", width)
	e.writeRequests(b, width)
}

// writeLists defines name as a list of sequences for each job. The operator item decodes an element from size numbers.
func writeLists(b *bufio.Writer, name string, jobs [][][]int, size int, item string, width int) {
	b.WriteString(name + " == <<\n")
	for i, list := range jobs {
		if i > 0 {
			b.WriteString(",\n")
		}
		b.WriteString("<<")
		for k, log := range list {
			if k > 0 {
				b.WriteString(",\n")
			}
			b.WriteString("TraceRead(")
			text(b, log, size, width)
			fmt.Fprintf(b, ", %d, %s)", size, item)
		}
		b.WriteString(">>")
	}
	b.WriteString("\n>>\n")
}

// writeNumbers writes the TLA+ operators TraceNumber, TraceWord and TraceRead. Trace steps are
// passed to TLC as strings of fixed-width decimal numbers, and these operators parse the strings.
//
// TraceNumber looks up two digits at a time in a table. A table of all numbers would be slow,
// because TLC searches the domain of a function linearly.
func (e *encoder) writeNumbers(b *bufio.Writer, width int) {
	b.WriteString(`TraceDigit == [c \in {"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"} |->
    CASE c = "0" -> 0 [] c = "1" -> 1 [] c = "2" -> 2 [] c = "3" -> 3 [] c = "4" -> 4
      [] c = "5" -> 5 [] c = "6" -> 6 [] c = "7" -> 7 [] c = "8" -> 8 [] c = "9" -> 9]
TracePair == [t \in {x \o y : x, y \in DOMAIN TraceDigit} |-> 10 * TraceDigit[SubSeq(t, 1, 1)] + TraceDigit[SubSeq(t, 2, 2)]]
`)
	number := "0"
	for at := 1; at < width; at += 2 {
		number = fmt.Sprintf("100 * (%s) + TracePair[SubSeq(t, %d * i + %d, %d * i + %d)]", number, width, at, width, at+1)
	}
	fmt.Fprintf(b, "TraceNumber(t, i) == %s - 1\n", strings.TrimPrefix(number, "100 * (0) + "))
	fmt.Fprintf(b, "TraceWords == <<%s>>\n", strings.Join(e.words, ",\n"))
	b.WriteString("TraceWord(t, i) == TraceWords[TraceNumber(t, i) + 1]\n")
	// TraceRead decodes a sequence of strings into items of size numbers each. Appending the empty
	// sequence makes TLC evaluate the items once instead of lazily.
	fmt.Fprintf(b, `TraceRead(texts, size, Item(_, _)) ==
    LET full == %d * (Len(texts) - 1)
    IN IF texts = <<>> THEN <<>>
       ELSE [j \in 1 .. full + Len(texts[Len(texts)]) \div (%[2]d * size) |->
                Item(texts[1 + ((j - 1) \div %[1]d)], size * ((j - 1) %% %[1]d))] \o <<>>
`, perText, width)
}

// writeShapes writes the TLA+ operator TraceEvent, which decodes a trace step from a string of
// digits into a record. It has one CASE branch for each record layout, the most frequent first.
func (e *encoder) writeShapes(b *bufio.Writer) {
	order := make([]int, len(e.shapes))
	for k := range order {
		order[k] = k
	}
	slices.SortStableFunc(order, func(x, y int) int { return cmp.Compare(e.shapes[y].count, e.shapes[x].count) })
	b.WriteString("TraceEvent(t, i) ==\n    LET s == TraceNumber(t, i)\n    IN CASE ")
	for i, k := range order {
		if i > 0 {
			b.WriteString("\n         [] ")
		}
		fmt.Fprintf(b, "s = %d -> [a |-> %q", k, e.shapes[k].name)
		for place, f := range e.shapes[k].fields {
			of := "TraceNumber"
			if f == "k" || f == "key" || f == "does" {
				of = "TraceWord"
			}
			fmt.Fprintf(b, ", %s |-> %s(t, i + %d)", f, of, place+1)
		}
		b.WriteString("]")
	}
	b.WriteString("\n")
}

// texts writes the TLA+ definition "name == <<...>>", whose n elements are encoded lists of trace
// steps. Each list is written as strings of digits, which TLC parses faster than records. The
// callback returns list i as a flat slice of numbers, and the count of numbers per step.
func texts(b *bufio.Writer, name string, n int, of func(i int) (numbers []int, size int), width int) {
	b.WriteString(name + " == <<\n")
	for i := range n {
		if i > 0 {
			b.WriteString(",\n")
		}
		numbers, size := of(i)
		text(b, numbers, size, width)
	}
	b.WriteString("\n>>\n")
}

// text writes a list of records as a TLA+ sequence of digit strings, which TLC parses faster. The
// slice "numbers" holds the records one after another, with "size" numbers in each. Each number is
// written with "width" digits, and each string holds up to perText records.
func text(b *bufio.Writer, numbers []int, size, width int) {
	b.WriteString("<<")
	first := true
	for part := range slices.Chunk(numbers, perText*size) {
		if !first {
			b.WriteString(",\n")
		}
		first = false
		b.WriteByte('"')
		for _, n := range part {
			fmt.Fprintf(b, "%0*d", width, n+1)
		}
		b.WriteByte('"')
	}
	b.WriteString(">>")
}
