package fields

import (
	"math/bits"
	"slices"
	"strings"

	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

// Brokers and loggers have their own names for the fields of a history. Ignoring such a field would
// leave its data unchecked, so a synonym is read if it can mean only one missing field of its operation,
// and refused if it may mean one.

// synonym says which fields a name may stand for. A doubtful name also has unrelated uses.
type synonym struct {
	fields   operation.Fields
	doubtful bool
}

const (
	positions = operation.FieldAt | operation.FieldPosition
	messages  = operation.FieldPayloads | operation.FieldRecords
)

// synonymTable lists the names for each meaning. docs/reference/fields.md shows it.
var synonymTable = []struct {
	meaning synonym
	names   string
}{
	{synonym{fields: positions}, "offset pos stream_seq stream_sequence"},
	{synonym{fields: positions | operation.FieldSequence}, "seq"},
	{synonym{fields: operation.FieldPosition}, "base_offset first_offset stored_offset low_watermark"},
	{synonym{fields: operation.FieldAt}, "min_id cutoff"},
	{synonym{fields: messages}, "payload messages msgs values"},
	{synonym{fields: operation.FieldKey}, "consumer consumer_id group group_id subscription durable"},
	{synonym{fields: operation.FieldMax}, "limit batch batch_size max_messages max_records"},
	{synonym{fields: operation.FieldKeep}, "max_len"},
	{synonym{fields: operation.FieldSubject}, "filter"},
	{synonym{fields: operation.FieldCount}, "purged removed deleted message_count"},
	{synonym{fields: operation.FieldIsolation}, "isolation"},
	{synonym{fields: operation.FieldTransaction}, "txn txn_id tx_id"},
	{synonym{fields: operation.FieldTombstone}, "is_tombstone"},
	{synonym{fields: operation.FieldDedupID}, "dedup dedup_key deduplication_id idempotency_key nats_msg_id"},

	{synonym{operation.FieldTransaction, true}, "tx transaction transactional"},
	{synonym{operation.FieldTombstone, true}, "null_value value_null is_null delete_marker"},
	{synonym{operation.FieldPosition, true}, "id message_id msg_id entry_id index lsn"},
	{synonym{messages, true}, "message msg value data body entries items"},
	{synonym{operation.FieldCode, true}, "error err error_code"},
	{synonym{operation.FieldPosition | operation.FieldRecords, true}, "result reply response"},
}

// stems gives a doubtful meaning to any other name that contains one of the words. The first row that matches decides.
var stems = []struct {
	fields operation.Fields
	words  []string
}{
	{positions, []string{"offset", "position", "seq"}},
	{messages, []string{"payload", "records"}},
	{operation.FieldIsolation, []string{"isolation", "readcommitted", "readuncommitted"}},
	{operation.FieldTombstone, []string{"tombstone"}},
}

// synonyms is indexed by the result of squeeze.
var synonyms = func() map[string]synonym {
	index := map[string]synonym{}
	for _, row := range synonymTable {
		for name := range strings.FieldsSeq(row.names) {
			index[squeeze(name)] = row.meaning
		}
	}
	return index
}()

// squeeze gives "baseOffset" and "base_offset" one spelling.
func squeeze(name string) string { return strings.ReplaceAll(CanonicalName(name), "_", "") }

func synonymOf(name string) synonym {
	name = squeeze(name)
	if s, ok := synonyms[name]; ok {
		return s
	}
	s := synonym{doubtful: true}
	for _, stem := range stems {
		if slices.ContainsFunc(stem.words, func(word string) bool { return strings.Contains(name, word) }) {
			s.fields = stem.fields
			break
		}
	}
	if s.fields == 0 || slices.ContainsFunc(operation.FieldNames, func(known string) bool { return name != known && resembles(name, known) }) {
		return synonym{} // IgnoreField reports a misspelling
	}
	return s
}

// MayMean returns the fields for which a name that is not a field's own may stand.
func MayMean(name string) operation.Fields { return synonymOf(name).fields }

// NamesPosition reports whether a name can stand only for the position in a request or in its reply.
func NamesPosition(name string) bool {
	s := synonymOf(name)
	return !s.doubtful && s.fields.Has(operation.FieldPosition) && !s.fields.Has(operation.FieldSequence)
}

// RefuseByValue returns an error if a field of an unrelated name has a value that only an isolation level can have, and the
// operation o lacks that.
func RefuseByValue(name string, value *form.Value, o *operation.Op, missing operation.Fields) error {
	const level = "read_committed"
	if len(value.Text) > len(level) || !missing.Has(o.Kind().Arguments()&operation.FieldIsolation) || squeeze(value.Text) != squeeze(level) {
		return nil
	}
	return value.Errorf(`%s may mean "isolation_level" on this %s: rename the field %q to that, or remove it`, value, o.F, name)
}

// Extra is a field whose name is not that of a known field.
type Extra struct{ Name, Value *form.Value }

func (x Extra) namesConsumer() bool { return MayMean(x.Name.Text) == operation.FieldKey }

// uses returns the fields that a check of the operation would use, and those among them without which
// the operation says little.
func uses(o *operation.Op) (all, essential operation.Fields) {
	k := o.Kind()
	all, essential = k.Arguments(), k.Required|operation.FieldCode
	essential |= all & (operation.FieldIsolation | operation.FieldTransaction | operation.FieldTombstone) // each changes what a read may lack
	if o.Ask.Session != 0 && k.Writes {
		all |= operation.FieldSequence
	}
	switch o.F {
	case operation.Append, operation.GetBookmark, operation.ListOffsets:
		essential |= operation.FieldPosition
	case operation.Poll:
		essential |= operation.FieldRecords
		if len(o.Answer.Records) == 0 || o.Answer.Records[0].At == nil {
			all |= operation.FieldPosition
		}
		if o.Ask.AutoCommit {
			essential |= operation.FieldKey
		}
	case operation.Purge:
		all |= operation.FieldPosition | operation.FieldCount
	case operation.DeleteRecords:
		all |= operation.FieldPosition
	}
	return all | essential, essential
}

// candidates returns the missing fields of o that x may be.
func (x Extra) candidates(s synonym, o *operation.Op, missing operation.Fields) operation.Fields {
	all, essential := uses(o)
	if !s.doubtful {
		return s.fields & missing & all
	}
	if !resemblesPosition(x.Value) {
		missing &^= positions
	}
	if slices.Contains([]string{"", "0", "false", "none", "null", "ok"}, strings.ToLower(x.Value.Text)) {
		missing &^= operation.FieldCode
	}
	return s.fields & missing & essential
}

func resemblesPosition(v *form.Value) bool {
	return v.Text != "" && strings.Trim(v.Text, "0123456789-:.") == ""
}

// ReadSynonyms gives the extra fields of the operation in v to read, each with the one of its missing fields
// that the name means. It refuses a name that may mean several, or something else, and ignores the rest.
// The argument unsure holds the fields for which no synonym is certain, and blank those that have a column, but
// no cell in the operation's row.
func (d *Decoder) ReadSynonyms(extras []Extra, v *Values, missing, blank, unsure operation.Fields, read func(operation.Fields, *form.Value) error) error {
	o := &v.Op
	if v.kafkaRequest && missing.Has(operation.RequestFields) && (o.F == operation.Poll || o.Ask.Key == "") {
		missing |= operation.FieldKey // beside a group, the field key is that of a record
	}
	if o.F == operation.Poll && (o.Ask.Key != "" || slices.ContainsFunc(extras, Extra.namesConsumer)) && !v.Written.Has(operation.FieldStrategy) {
		blank &^= operation.FieldAt // the poll continues at its consumer's position
	}
	var taken operation.Fields
	for _, doubtful := range []bool{false, true} {
		for _, x := range extras {
			s := synonymOf(x.Name.Text)
			if s.doubtful != doubtful {
				continue
			}
			if doubtful {
				missing, blank = missing&^taken, 0
			}
			field := x.candidates(s, o, missing|blank&o.Kind().Required)
			if field == 0 && NamesPosition(x.Name.Text) && resemblesPosition(x.Value) {
				field = x.candidates(s, o, blank&operation.FieldPosition&^taken)
			}
			required := field & o.Kind().Required
			if required != 0 {
				field = required
			}
			unclear := doubtful
			if s.fields == operation.FieldCode && !v.Written.Has(operation.FieldCode) && v.isKafkaError(x.Value.Text) {
				field, unclear = operation.FieldCode, false // also on a request that is recorded as failed
			}
			switch {
			case field == 0:
				d.Unused(x.Name.Text, o.F)
				continue
			case field.Has(taken), bits.OnesCount64(uint64(field)) > 1, required == 0 && (unclear || field.Has(unsure)):
				return ambiguous(x.Name, o.F, field)
			}
			taken |= field
			v.namesGroup = v.namesGroup || field == operation.FieldKey
			d.Renamed(x.Name.Text, field.String())
			if err := About(x.Name.Text, read(field, x.Value)); err != nil {
				return err
			}
		}
	}
	return nil
}

func ambiguous(name *form.Value, f string, fields operation.Fields) error {
	return name.Errorf(`unknown field %q may mean "%s" on this %s: rename it to that, or to something unrelated to have it ignored`,
		name.Text, strings.Join(fields.Keys(), `" or "`), f)
}

// Misplaced returns the missing fields of o that x, which stands beside the value of a JSON event, may be.
// Loggers add many fields there, so every synonym is doubtful.
func (x Extra) Misplaced(o *operation.Op, missing operation.Fields) operation.Fields {
	if field := Named(CanonicalName(x.Name.Text)); field != 0 {
		return x.candidates(synonym{fields: field}, o, missing)
	}
	return x.candidates(synonym{MayMean(x.Name.Text), true}, o, missing)
}

// Renames maps the squeezed synonyms of fields that are not part of a request or a reply to their names.
type Renames map[string]string

func newRenames(synonymsByField map[string]string) Renames {
	r := Renames{}
	for field, names := range synonymsByField {
		for name := range strings.FieldsSeq(names) {
			r[squeeze(name)] = field
		}
	}
	return r
}

// These are the synonyms of the columns of a table, of the fields of a JSON event, and of those of a record.
var (
	columnSynonyms = map[string]string{
		"process": processNames, "f": functionNames, "partition": "partition_id", "outcome": "status",
		"call":   "start start_time started begin invoke call_time",
		"return": "end end_time finished finish complete return_time",
	}
	eventSynonyms  = map[string]string{"process": processNames, "f": functionNames, "partition": "partition_id", "time": "timestamp ts"}
	recordSynonyms = map[string]string{"p": "payload value data body", "t": "timestamp ts time", "at": "position offset seq sequence"}
)

var (
	// ColumnNames are those of a table's header, and EventNames those of a JSON event.
	ColumnNames = newRenames(columnSynonyms)
	EventNames  = newRenames(eventSynonyms)
	recordNames = newRenames(recordSynonyms)
)

const (
	processNames  = "client client_id thread worker"
	functionNames = "op operation function action"
)

// Apply replaces the synonym of each field that names lacks by the field's own name. It returns an error
// if a field has two. The callback gets each replacement.
func (r Renames) Apply(names []*form.Value, renamed func(from, to string)) error {
	for i, name := range names {
		field := r.fieldOf(name.Text)
		if field == "" || slices.ContainsFunc(names, func(n *form.Value) bool { return CanonicalName(n.Text) == field }) {
			continue
		}
		if k := slices.IndexFunc(names[i+1:], func(n *form.Value) bool { return r.fieldOf(n.Text) == field }); k >= 0 {
			return name.Errorf("both %q and %q may be the field %s: give one of them that name", name.Text, names[i+1+k].Text, field)
		}
		renamed(name.Text, field)
		name.Text = field
	}
	return nil
}

func (r Renames) fieldOf(name string) string { return r[squeeze(name)] }

// Rename applies renames to the keys of the object v, if the decoder reads synonyms and v has a key that
// is not known.
func (d *Decoder) Rename(v *form.Value, known []string, renames Renames) error {
	extra := false
	for i := 0; i < len(v.Items) && d.Renamed != nil && v.Kind == form.Map && !extra; i += 2 {
		extra = !slices.Contains(known, v.Items[i].Text) && renames.fieldOf(v.Items[i].Text) != ""
	}
	if !extra {
		return nil
	}
	var names []*form.Value
	for i := 0; i < len(v.Items); i += 2 {
		names = append(names, &v.Items[i])
	}
	return renames.Apply(names, d.Renamed)
}
