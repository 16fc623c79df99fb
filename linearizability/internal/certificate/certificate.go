// Package certificate reads and writes certificates. A certificate lists an order of operations that
// proves a history linearizable.
package certificate

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"purgelab/internal/textfile"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// partitionWord starts a partition's header line in a certificate. A certificate is a text file
// that saves a linearization of a history. After each header come the partition's operations, one
// entry per line, in linearization order:
//
//	partition 0
//	1
//	5 t=17
//	3
//	9 keep=2
//	3 again t=19
//	9
//
// An entry starts with the number of the history line that invokes the operation. If a line invokes
// several operations, as a Jepsen transaction does, 8:2 is the partition's second operation on line
// 8. These attributes may follow:
//
//	t=N     the timestamp of an append, if no reply shows it
//	g=N     the generation of a purge, if no reply shows it
//	again   an additional execution of the request (model.Again)
//	keep=N  a rollback to the state after N entries (model.Cut)
//
// A restart that loses data (a new incarnation) takes two entries, like operation 9 above. The
// first, with keep=, rolls the state back. The second, without attributes, ends the restart.
// Between them come the operations that were uncommitted in the surviving replica's log. A forced
// restart may name a state of any earlier incarnation, or keep=0 if it begins without a log.
const partitionWord = "partition"

// Write writes a linearization of one partition's history as text, so that it can be verified
// later. The text is a header line, followed by one line per operation in linearization order.
func Write(w io.Writer, partition op.Partition, ops []operation.Op, order []model.Placed) error {
	b := bufio.NewWriter(w)
	fmt.Fprintf(b, "%s %d\n", partitionWord, partition)
	effective := operation.Effective(ops)
	names := namesOf(effective)
	for _, x := range order {
		o := effective[x.Index]
		b.WriteString(names[x.Index].String())
		unreplied := o.Outcome != operation.Answered
		switch x.As {
		case model.Cut:
			fmt.Fprintf(b, " keep=%d", x.Open)
		case model.Again:
			b.WriteString(" again")
			unreplied = true
		}
		if unreplied && o.F == operation.Append {
			fmt.Fprintf(b, " t=%d", x.Open)
		}
		if unreplied && o.F == operation.Purge {
			fmt.Fprintf(b, " g=%d", x.Open)
		}
		b.WriteByte('\n')
	}
	return b.Flush()
}

// opName identifies an operation by its line in the history file. Saved linearizations
// (certificates) refer to operations in this way.
type opName struct{ line, nth int } // nth counts the operations of the line from 1

func (n opName) String() string {
	if n.nth == 1 {
		return fmt.Sprint(n.line)
	}
	return fmt.Sprintf("%d:%d", n.line, n.nth)
}

// namesOf returns the identifier of each operation in a saved linearization: its line in the
// history file, and its rank among the partition's operations on that line.
func namesOf(ops []*operation.Op) []opName {
	out, count := make([]opName, len(ops)), map[int]int{}
	for i := range ops {
		line := ops[i].Line
		count[line]++
		out[i] = opName{line, count[line]}
	}
	return out
}

// CertificateError gives the line and the cause of an error in a certificate.
type CertificateError struct {
	Line int // from 1
	Err  error
}

func (e *CertificateError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *CertificateError) Unwrap() error { return e.Err }

// Read reads a certificate: the linearizations of all partitions. ops returns the
// operations of a partition. Every error is a *CertificateError, except for errors in reading r.
func Read(r io.Reader, ops func(op.Partition) []operation.Op) (map[op.Partition][]model.Placed, error) {
	orders := map[op.Partition][]model.Placed{}
	var current op.Partition
	var names map[string]int32 // operation indexes of the current partition, by name
	in := bufio.NewScanner(r)
	for n := 1; in.Scan(); n++ {
		words := strings.Fields(in.Text())
		switch {
		case len(words) == 0:
		case words[0] == textfile.VersionField && len(words) == 2:
			if err := textfile.CheckVersion(words[1]); err != nil {
				return nil, &CertificateError{n, err}
			}
		case words[0] == partitionWord:
			if len(words) != 2 {
				return nil, &CertificateError{n, fmt.Errorf("expected \"partition NUMBER\", got %q", in.Text())}
			}
			if _, err := fmt.Sscan(words[1], &current); err != nil {
				return nil, &CertificateError{n, fmt.Errorf("partition: expected a number, got %q", words[1])}
			}
			if _, twice := orders[current]; twice {
				return nil, &CertificateError{n, fmt.Errorf("partition %d is listed twice", current)}
			}
			orders[current], names = nil, map[string]int32{}
			for i, n := range namesOf(operation.Effective(ops(current))) {
				names[n.String()] = int32(i)
			}
		case names == nil:
			return nil, &CertificateError{n, fmt.Errorf("expected \"partition NUMBER\" before the first operation, got %q", in.Text())}
		default:
			x, err := parseEntry(words, names)
			if err != nil {
				return nil, &CertificateError{n, err}
			}
			orders[current] = append(orders[current], x)
		}
	}
	return orders, in.Err()
}

// parseEntry parses the words of one entry of a certificate, which is a saved linearization.
func parseEntry(words []string, names map[string]int32) (x model.Placed, err error) {
	i, ok := names[words[0]]
	if !ok {
		return x, fmt.Errorf("no operation of this partition is called on line %s of the history", words[0])
	}
	x.Index = i
	for _, w := range words[1:] {
		name, value, _ := strings.Cut(w, "=")
		switch name {
		case "again":
			x.As = model.Again
			continue
		case "keep":
			x.As = model.Cut
		case "t", "g":
		default:
			return x, fmt.Errorf("expected t=, g=, again or keep=, got %q", w)
		}
		_, err = fmt.Sscan(value, &x.Open)
		if err != nil {
			return x, err
		}
	}
	return x, nil
}
