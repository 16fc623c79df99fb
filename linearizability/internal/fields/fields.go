// Package fields decodes what a history file says about an operation: an event of JSON
// lines, or the cells of a table's row. It is the only parser of those fields. Package
// foreign turns its result into operations, and package history into a replica's events.
package fields

import (
	"math/bits"

	"purgelab/linearizability/foreign/form"
	"purgelab/model/op"
)

// Set is a bit set of the request and reply fields that an event of a history can have.
type Set uint64

// Each constant is the bit for one field of an event in a history file. The first group are request
// fields, and the second are reply fields.
const (
	Payloads Set = 1 << iota
	Key
	At
	AtTime
	Strategy
	Reset
	Max
	AutoCommit
	Which
	Subject
	Keep
	Session
	Sequence
	Intent
	Expected
	Before
	FromStart
	Follows
	Incarnation
	MayLose

	Code
	Position
	Records
	Count
	Found
	Timestamp
	Start
	End
	Accepted
	Again
	Agreed
	Note
)

// OfRequest is the set of all request fields. They are the bits below Code, the first reply field.
const OfRequest = Code - 1

// Names holds the names of the request and reply fields in a history file. Names[i] is the field
// with bit i in a Set. JSON keys and table columns use the same names.
var Names = []string{
	"payloads", "key", "at", "at_time", "strategy", "reset", "max", "auto_commit", "which", "subject", "keep",
	"session", "sequence", "intent", "expected", "before", "from_start", "follows", "incarnation", "may_lose",
	"code", "position", "records", "count", "found", "timestamp", "start", "end", "accepted", "again", "agreed", "note",
}

var byName = func() map[string]Set {
	index := map[string]Set{}
	for i, name := range Names {
		index[name] = 1 << i
	}
	return index
}()

// Named returns the field that has the given name, spelled as in Names, or 0 if there is none.
func Named(name string) Set { return byName[name] }

// String returns the name that a history file uses for the field in s, such as "key". If s holds
// several fields, it names the one with the lowest bit.
func (s Set) String() string { return Names[bits.TrailingZeros64(uint64(s))] }

// Values holds the request and reply fields decoded from one JSON event or table row of a history
// file. A field that the input omits is zero.
type Values struct {
	Written Set

	Payloads                       []op.Payload
	Key, Subject, Note             string
	At, Expected, Before           Place
	AtTime                         op.Timestamp
	Strategy                       op.Strategy
	Reset                          op.Reset
	Which                          op.Which
	MayLose                        op.Losses
	AutoCommit, FromStart, Follows bool
	Max, Keep                      uint32
	Session                        op.Session
	Sequence                       op.Sequence
	Intent                         op.Generation
	Incarnation                    op.Incarnation

	Code             op.Code
	Position, Agreed Place
	// Records is valid only until the decoder reads the next records.
	Records                []Record
	Count                  uint32
	Found, Accepted, Again bool
	Timestamp              op.Timestamp
	Start, End             int64
}

// Has reports whether the input gave any of the fields in s.
func (v *Values) Has(s Set) bool { return v.Written&s != 0 }

// Record is a message in the reply to a poll. At, its position, and Timestamp are optional in a
// history file. The field Written tells which of the two were present.
type Record struct {
	Written   Set
	Payload   op.Payload
	At        Place
	Timestamp op.Timestamp
}

// Decoder decodes the request and reply fields of the events in one history file.
type Decoder struct {
	// Ignore receives the name of each field that is skipped. If it is nil, an unknown field
	// is an error.
	Ignore func(name string)
	// Opaque accepts opaque positions. With Verbatim, every quoted position is opaque.
	Opaque, Verbatim bool

	line     Line
	records  []Record
	payloads Pool[op.Payload]
	texts    texts
}

// Decode parses x as the value of the given field, and stores the result in v.
func (d *Decoder) Decode(field Set, x *form.Value, v *Values) error {
	v.Written |= field
	switch field {
	case Payloads:
		return d.decodePayloads(x, v)
	case Key:
		return shared(d, x, &v.Key)
	case At:
		return d.place(x, &v.At)
	case AtTime:
		return Signed(x, &v.AtTime)
	case Strategy:
		return named(x, op.ParseStrategy, &v.Strategy)
	case Reset:
		return named(x, op.ParseReset, &v.Reset)
	case Max:
		return Unsigned(x, &v.Max)
	case AutoCommit:
		return Truth(x, &v.AutoCommit)
	case Which:
		return named(x, op.ParseWhich, &v.Which)
	case Subject:
		return shared(d, x, &v.Subject)
	case Keep:
		return Unsigned(x, &v.Keep)
	case Session:
		return Unsigned(x, &v.Session)
	case Sequence:
		return Unsigned(x, &v.Sequence)
	case Intent:
		return Unsigned(x, &v.Intent)
	case Expected:
		return d.place(x, &v.Expected)
	case Before:
		return d.place(x, &v.Before)
	case FromStart:
		return Truth(x, &v.FromStart)
	case Follows:
		return Truth(x, &v.Follows)
	case Incarnation:
		return Unsigned(x, &v.Incarnation)
	case MayLose:
		return losses(x, &v.MayLose)
	case Code:
		return named(x, op.ParseCode, &v.Code)
	case Position:
		return d.place(x, &v.Position)
	case Records:
		return d.decodeRecords(x, v)
	case Count:
		return Unsigned(x, &v.Count)
	case Found:
		return Truth(x, &v.Found)
	case Timestamp:
		return Signed(x, &v.Timestamp)
	case Start:
		return Signed(x, &v.Start)
	case End:
		return Signed(x, &v.End)
	case Accepted:
		return Truth(x, &v.Accepted)
	case Again:
		return Truth(x, &v.Again)
	case Agreed:
		return d.place(x, &v.Agreed)
	}
	return shared(d, x, &v.Note)
}

func (d *Decoder) decodePayloads(x *form.Value, v *Values) error {
	if x.Kind != form.Seq {
		return x.Errorf("expected a list, got %s", x.Kind)
	}
	v.Payloads = d.payloads.Take(len(x.Items))
	for i := range x.Items {
		if err := shared(d, &x.Items[i], &v.Payloads[i]); err != nil {
			return err
		}
	}
	return nil
}

func (d *Decoder) decodeRecords(x *form.Value, v *Values) error {
	if x.Kind != form.Seq {
		return x.Errorf("expected a list, got %s", x.Kind)
	}
	d.records = append(d.records[:0], make([]Record, len(x.Items))...)
	v.Records = d.records
	for i := range x.Items {
		if err := d.record(&x.Items[i], &v.Records[i]); err != nil {
			return err
		}
	}
	return nil
}

var recordFields = [...]string{"p", "t", "at"}

// record decodes one message of a poll's reply. The input is either a bare payload, or a map with
// the keys "p" (payload), "t" (timestamp) and "at" (position in the log).
func (d *Decoder) record(x *form.Value, to *Record) error {
	if x.Kind != form.Map {
		return shared(d, x, &to.Payload)
	}
	var values [len(recordFields)]*form.Value
	if _, err := d.Pick(x, recordFields[:], values[:]); err != nil {
		return err
	}
	payload, timestamp, at := values[0], values[1], values[2]
	if payload == nil {
		return x.Errorf("the record has no payload field p")
	}
	err := shared(d, payload, &to.Payload)
	if err == nil && timestamp != nil {
		to.Written, err = to.Written|Timestamp, Signed(timestamp, &to.Timestamp)
	}
	if err == nil && at != nil {
		to.Written, err = to.Written|At, d.place(at, &to.At)
	}
	return err
}
