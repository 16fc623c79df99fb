// Package foreign reads the operations of a history from three formats (docs/history.md):
//
//	purgelab  JSON lines
//	jepsen    the EDN or JSON of Jepsen's kafka workload
//	csv       a table with one operation in each row
//
// It orders the events of one or more files, pairs calls with replies, and writes operations as JSON
// lines. Package operation defines an operation, and package contract decides which replies are right.
//
// An event may have 1,000,000 values and 100 levels of nesting, and a table 16,384 columns and 100 title rows.
// The contract event of a minimized history has the field excerpt, whose values are those of broker.Excerpt.
//
// A process number may be negative, as in stored probe histories that have a write once for each life of a topic.
package foreign

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

// Recording is a parsed history, with the data needed to cite the lines, names and times of its files.
type Recording struct {
	Format Format
	Ops    []operation.Op
	Notes  []Note
	// Readings says how synonyms of field names and other undefined forms were understood.
	Readings []string
	Source   Source
	// Declared is the contract that the files name, or nil.
	Declared     *history.Declaration
	Availability Availability
	Restrictions []Restriction
	Ambiguities  []Ambiguity
	// KafkaNames is set if a request has a name that only Kafka uses, and RecordKeys if a Produce has a key.
	KafkaNames, RecordKeys bool
}

// Reader reads one history from one file, or from one file per client. Add parses
// a file into events; Finish orders the events of all files and pairs them. The
// zero value is ready to use. After an error it must not be used again.
type Reader struct {
	format     Format
	source     Source
	lineBase   int // offset added to the line numbers of the current file
	lastLine   int // highest line of an event so far
	clock      clock
	processes  names
	partitions names
	topics     topics
	notes      notes

	nemesis      []nemesisEvent
	untimedFault error    // error for the first fault without a valid time
	file         progress // read progress of the current file, or nil if unknown
	declared     *history.Declaration
	failures     map[int]loggedError // the error of each JSON line that has one
	loggedErrors []loggedError
	timeouts     []timeout
	restrictions []Restriction
	ambiguities  []Ambiguity
	kafkaNames   bool
	topicEvents  topicEvents
	tails        []*tail // of the files that purgelab has recorded
	size         size

	decoder    fields.Decoder
	marks      blocks[mark]
	ops        []operation.Op      // operations read from JSON lines and tables
	unanswered []int               // by process, its latest operation if that has no reply yet
	jepsen     blocks[jepsenEvent] // events read from a Jepsen history
}

// Read reads a history; file is the name that appears in errors. Every error about the content is
// an *Error. Operations are returned in the order of their calls, except that those of a CSV
// history keep the order of its rows.
func Read(file string, format Format, r *bufio.Reader) ([]operation.Op, error) {
	var reader Reader
	if err := reader.Add(file, format, r); err != nil {
		return nil, err
	}
	recording, err := reader.Finish()
	if err != nil {
		return nil, err
	}
	return recording.Ops, nil
}

// Add reads one file of a history. All files must have the same format, and timestamps from the
// same clock. Equal process IDs in different files stand for different clients.
func (r *Reader) Add(file string, format Format, in io.Reader) error {
	r.lineBase, r.decoder.Ignore, r.decoder.Renamed, r.decoder.Opaque = r.lastLine, r.notes.ignore, r.notes.rename, true
	r.decoder.Unused = r.notes.leaveUnused
	r.source.files = append(r.source.files, sourceFile{file, r.lineBase})
	r.processes.newScope(file)
	b, buffered := in.(*bufio.Reader)
	if format != Purgelab || buffered { // an adapter's many short responses need no buffer
		b = bufio.NewReaderSize(in, headSize)
		in = b
		if err := checkIsHistory(head(b)); err != nil {
			return &Error{file, 1, 1, err}
		}
	}
	if format == Auto {
		if _, err := b.Peek(headSize); err == io.EOF && len(head(b)) == 0 {
			r.notes.count(emptyFiles)
			return nil
		}
		format, _ = Detect(b)
	}
	if r.format != "" && r.format != format {
		return &Error{file, 1, 1, fmt.Errorf("cannot merge a %s file with %s files", format, r.format)}
	}
	r.format = format
	var err error
	switch {
	case format == CSV:
		err = r.readTable(b)
	case format == Purgelab:
		err = jsonl.NewReader(r.watchForComments(in), &r.decoder).Each(func(e *jsonl.Event) error {
			return cmp.Or(r.jsonLine(e), r.countEvent(e.Object, &e.Op))
		})
	case format != Jepsen:
		return fmt.Errorf("format %q: expected one of %v", format, Formats)
	case isJSON(head(b)):
		err = form.NewJSON(b).Each(r.jepsenEvent)
	default:
		err = form.NewEDN(b).Each(r.jepsenEvent)
	}
	if e, ok := errors.AsType[*form.Error](err); ok {
		return &Error{file, e.Line, e.Column, e.Err}
	}
	return err
}

// Finish returns the history of the files that were added.
func (r *Reader) Finish() (*Recording, error) {
	r.source.processes = r.processes.assign(len(r.source.files) > 1)
	r.source.partitions = r.partitions.assign(false)
	out := &Recording{Format: r.format}
	var err error
	switch r.format {
	case Jepsen:
		out.Ops, err = r.finishJepsen()
	case CSV:
		out.Ops, err = r.finishTable()
		splitOpaqueRecords(out.Ops)
		out.Ops = r.readCommaLists(out.Ops)
	default:
		out.Format = Purgelab
		out.Ops, err = r.finishLines()
	}
	r.marks, r.ops = blocks[mark]{}, nil
	for i := 0; i < len(out.Ops) && err == nil; i++ {
		if cause := out.Ops[i].Validate(); cause != nil {
			err = r.errorAt(out.Ops[i].Line, out.Ops[i].Column, "%w", cause)
		}
	}
	if err == nil {
		err = r.separateTopics(out.Ops)
	}
	if err == nil {
		err = r.applyNemesis(out.Ops)
	}
	if err == nil {
		err = r.applyWire(out.Ops)
	}
	if err != nil {
		return nil, err
	}
	r.applyAllowances(out.Ops)
	operation.LinkTransactions(out.Ops)
	r.upgradeOldRecording(out.Ops)
	r.markOutsideRecords(out.Ops)
	applyOrigins(out.Ops)
	out.Notes, out.Source, out.Declared = r.notes.list(), r.source, r.declared
	out.Availability, out.Readings, out.Restrictions = r.availability(), r.notes.readings(), r.restrictions
	out.Ambiguities, out.KafkaNames, out.RecordKeys = r.ambiguities, r.kafkaNames, r.notes.recordKeys
	if slices.ContainsFunc(out.Ops, func(o operation.Op) bool { return o.Ask.NextOffset }) {
		out.Readings = append(out.Readings, "the offsets of OffsetCommit and OffsetFetch as the next offset to read")
	}
	return out, nil
}

// line converts a line number of the current file into a line number in the concatenation of all of
// the history's files. One integer then identifies both the file and the line in error messages.
func (r *Reader) line(inFile int) int {
	r.lastLine = r.lineBase + inFile
	return r.lastLine
}

// fileLine converts a line number that is unique across all files back to the line in its file.
func (r *Reader) fileLine(line int) int {
	_, inFile := r.source.Locate(line)
	return inFile
}

// errorAt returns an error at the given line, whose number is unique across all files.
func (r *Reader) errorAt(line, column int, format string, args ...any) error {
	file, inFile := r.source.Locate(line)
	return &Error{file, inFile, column, fmt.Errorf(format, args...)}
}
