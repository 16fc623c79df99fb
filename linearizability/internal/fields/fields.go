// Package fields decodes what a history file says about an operation: the value of a JSON event,
// or the cells of a table's row. It is the only parser of those fields.
package fields

import (
	"slices"

	"purgelab/linearizability/internal/form"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var byName = func() map[string]operation.Fields {
	index := map[string]operation.Fields{}
	for i, name := range operation.FieldNames {
		index[name] = 1 << i
	}
	return index
}()

// Named returns the field that has the given name in operation.FieldNames, or 0 if there is none.
func Named(name string) operation.Fields { return byName[name] }

// Values holds the request and reply fields decoded from one JSON event or table row.
type Values struct {
	// Op holds the fields that an operation keeps.
	Op         operation.Op
	Written    operation.Fields
	Accepted   bool
	Note       string
	ErrorReply string
	// KafkaNumber is set if the code was read as one of Kafka's numbers, although the request does not have Kafka's name.
	KafkaNumber bool
	// RecordKey is set if the field key of a Produce was read as its subject.
	RecordKey bool

	// KafkaName is set if the request's name is Kafka's, and no other spelling of that of the format.
	KafkaName bool

	kafkaRequest bool       // the request has Kafka's name
	kafkaError   KafkaError // see Failure
	thrown       bool       // a client has thrown kafkaError as an exception
	namesGroup   bool       // Op.Ask.Key is from a synonym such as group
	dropsKey     bool       // the field key of a Fetch is that of a record
}

// Decoder decodes the request and reply fields of the events in one history.
type Decoder struct {
	// Ignore receives the name of each field that is skipped. If it is nil, an unknown field
	// is an error.
	Ignore func(name string)
	// Unused receives each field, or synonym of one, that has a value for which the request f has no use. It may be nil if Renamed is.
	Unused func(name, f string)
	// Renamed receives each synonym that is read as a known field. If it is nil, none is.
	Renamed func(from, to string)
	// Opaque accepts opaque positions. With Verbatim, every quoted position is opaque.
	Opaque, Verbatim bool

	texts      texts
	payloads   Pool[op.Payload]
	records    Pool[operation.Record]
	positions  Pool[operation.Position]
	counts     Pool[uint32]
	offsets    Pool[int64]
	timestamps Pool[op.Timestamp]
	sequences  Pool[op.Sequence]
	truths     Pool[bool]
	wires      Pool[operation.Wire]
}

// Decode parses x as the value of the given field, and stores the result in v.
func (d *Decoder) Decode(field operation.Fields, x *form.Value, v *Values) error {
	v.Written |= field
	if ofSomeRequests.Has(field) && !usedBy(&v.Op).Has(field) {
		return nil
	}
	if field.OfRequest() {
		return d.requestField(field, x, &v.Op)
	}
	return d.replyField(field, x, v)
}

// Gauge parses x as the value of a gauge, and stores it in the reply a.
func Gauge(name string, x *form.Value, a *operation.Answer) error {
	g := operation.AllGauges[slices.Index(operation.AllGauges, operation.Gauge(name))] // keeps no input buffer alive
	if _, twice := a.Gauges[g]; twice {
		return x.Errorf("field %s is given twice", g)
	}
	if a.Gauges == nil {
		a.Gauges = map[operation.Gauge]int64{}
	}
	var n int64
	err := Signed(x, &n)
	a.Gauges[g] = n
	return About(name, err)
}

func (d *Decoder) requestField(field operation.Fields, x *form.Value, o *operation.Op) error {
	switch a := &o.Ask; field {
	case operation.FieldPayloads:
		return d.decodePayloads(x, a)
	case operation.FieldKey:
		return shared(d, x, &a.Key)
	case operation.FieldAt:
		return d.position(x, &a.At)
	case operation.FieldAtTime:
		return Signed(x, d.timestamps.Fill(&a.Timestamp))
	case operation.FieldStrategy:
		return named(x, op.ParseStrategy, &a.Strategy)
	case operation.FieldReset:
		return named(x, op.ParseReset, &a.Reset)
	case operation.FieldMax:
		return Unsigned(x, d.counts.Fill(&a.Max))
	case operation.FieldAutoCommit:
		return Truth(x, &a.AutoCommit)
	case operation.FieldGradual:
		return Truth(x, &a.Gradual)
	case operation.FieldNoReply:
		return Truth(x, &a.NoReply)
	case operation.FieldTombstone:
		return Truth(x, &a.Tombstone)
	case operation.FieldTransaction:
		return shared(d, x, &a.Transaction)
	case operation.FieldCommitted:
		return Truth(x, d.truths.Fill(&a.Committed))
	case operation.FieldIsolation:
		return isolation(x, &a.ReadCommitted)
	case operation.FieldOnWire:
		return d.wire(x, d.wires.Fill(&a.Wire))
	case operation.FieldRollup:
		return named(x, operation.ParseRollup, &a.Rollup)
	case operation.FieldWhich:
		return named(x, op.ParseWhich, &a.Which)
	case operation.FieldSubject:
		return shared(d, x, &a.Subject)
	case operation.FieldDedupID:
		return shared(d, x, &a.DedupID)
	case operation.FieldKeep:
		return Unsigned(x, d.counts.Fill(&a.Keep))
	case operation.FieldSession:
		return Unsigned(x, &a.Session)
	case operation.FieldSequence:
		return Unsigned(x, d.sequences.Fill(&a.Sequence))
	case operation.FieldIntent:
		return Unsigned(x, &a.Intent)
	case operation.FieldExpected:
		return d.position(x, &a.Expected)
	case operation.FieldBefore:
		return d.position(x, &o.Before)
	case operation.FieldFromStart:
		return Truth(x, &o.FromStart)
	case operation.FieldFollows:
		return Truth(x, &o.Follows)
	case operation.FieldIncarnation:
		return Unsigned(x, &a.Incarnation)
	default:
		return losses(x, &a.MayLose)
	}
}

func (d *Decoder) replyField(field operation.Fields, x *form.Value, v *Values) error {
	switch a := &v.Op.Answer; field {
	case operation.FieldCode:
		return d.code(x, v)
	case operation.FieldPosition:
		return d.position(x, &a.Position)
	case operation.FieldRecords:
		return d.decodeRecords(x, a)
	case operation.FieldCount:
		return Unsigned(x, d.counts.Fill(&a.Count))
	case operation.FieldFound:
		return Truth(x, d.truths.Fill(&a.Found))
	case operation.FieldTimestamp:
		return Signed(x, d.timestamps.Fill(&a.Timestamp))
	case operation.FieldStart:
		return Signed(x, d.offsets.Fill(&a.Start))
	case operation.FieldEnd:
		return Signed(x, d.offsets.Fill(&a.End))
	case operation.FieldResumeAt:
		return NotNegative(x, d.offsets.Fill(&a.ResumeAt))
	case operation.FieldAccepted:
		return Truth(x, &v.Accepted)
	case operation.FieldAgain:
		return Truth(x, &v.Op.Again)
	case operation.FieldAgreed:
		return d.position(x, &a.Agreed)
	case operation.FieldErrorReply:
		return shared(d, x, &v.ErrorReply)
	default:
		return shared(d, x, &v.Note)
	}
}

func (d *Decoder) decodePayloads(x *form.Value, v *operation.Ask) error {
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

func (d *Decoder) decodeRecords(x *form.Value, v *operation.Answer) error {
	if x.Kind != form.Seq {
		return x.Errorf("expected a list, got %s", x.Kind)
	}
	v.Records = d.records.Take(len(x.Items))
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
func (d *Decoder) record(x *form.Value, to *operation.Record) error {
	if x.Kind != form.Map {
		return shared(d, x, &to.Payload)
	}
	var values [len(recordFields)]*form.Value
	extra, err := d.Pick(x, recordFields[:], values[:])
	if extra && err == nil {
		if err = d.Rename(x, recordFields[:], recordNames); err == nil {
			clear(values[:])
			extra, err = d.Pick(x, recordFields[:], values[:])
		}
	}
	if err != nil {
		return err
	}
	payload, timestamp, at := values[0], values[1], values[2]
	for i := 0; extra && at == nil && d.Renamed != nil && i < len(x.Items); i += 2 {
		if name := &x.Items[i]; MayMean(name.Text).Has(operation.FieldPosition) && resemblesPosition(&x.Items[i+1]) {
			return ambiguous(name, "record", operation.FieldAt)
		}
	}
	if payload == nil {
		return x.Errorf("the record has no payload field p")
	}
	err = shared(d, payload, &to.Payload)
	if err == nil && timestamp != nil {
		err = Signed(timestamp, d.timestamps.Fill(&to.Timestamp))
	}
	if err == nil && at != nil {
		err = d.position(at, &to.At)
	}
	return err
}
