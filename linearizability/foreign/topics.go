package foreign

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The checker knows a log only by its partition number. A history that names several topics therefore gets a new
// number for each partition of each topic, and its Source maps the numbers back.

// label is a field of an event that names its topic, or that may name its log.
type label struct {
	field, value string
	role         fields.LogRole
}

// labelSet identifies the labels of an event or an operation. It is 0 if there are none.
type labelSet int32

// topics collects the labels of a history.
type topics struct {
	roles   map[string]fields.LogRole // a cache of fields.RoleOf
	pending []label                   // of the event that is being read
	sets    [][]label                 // by labelSet - 1; each is sorted
	indexes map[string]labelSet
	// ofOps holds the labels of each operation. It is shorter than the history if the last operations have none.
	ofOps []labelSet
}

// maxRoles bounds the cache of roles, because a history may have any number of field names.
const maxRoles = 1 << 12

func (t *topics) roleOf(name string) fields.LogRole {
	role, known := t.roles[name]
	if !known {
		if role = fields.RoleOf(name); t.roles == nil {
			t.roles = map[string]fields.LogRole{}
		}
		if len(t.roles) < maxRoles {
			t.roles[strings.Clone(name)] = role
		}
	}
	return role
}

// add gives the current event a label, if the name of the field has such a role.
func (t *topics) add(name string, value *form.Value) {
	role := t.roleOf(name)
	if role == fields.Unrelated || value.Kind == form.Nil {
		return
	}
	text, isName := value.Name()
	if !isName {
		text = value.String()
	}
	if text != "" {
		t.pending = append(t.pending, label{fields.CanonicalName(name), text, role})
	}
}

// diagnostics are the fields that describe a failure. They may mention any topic.
var diagnostics = []string{"error", "err", "exception", "cause", "note"}

// addNested adds the labels of a JSON or EDN value at any depth, except under diagnostics and under the given keys of v itself.
// Unless v describes the operation, a field such as name belongs to something else.
func (t *topics) addNested(v *form.Value, ofOperation bool, except ...string) {
	for i := range v.Items {
		switch item := &v.Items[i]; {
		case v.Kind != form.Map:
			t.addNested(item, false)
		case i%2 == 1 || slices.Contains(except, fields.CanonicalName(item.Text)) || slices.Contains(diagnostics, item.Text):
		case t.roleOf(item.Text) == fields.MayNameTopic && (!ofOperation || len(v.Items[i+1].Items) > 0):
			t.addNested(&v.Items[i+1], false)
		case t.roleOf(item.Text) == fields.Unrelated:
			t.addNested(&v.Items[i+1], ofOperation && item.Text == "value")
		default:
			t.add(item.Text, &v.Items[i+1])
		}
	}
}

// endEvent returns the labels that were added since its last call.
func (t *topics) endEvent() labelSet {
	if len(t.pending) == 0 {
		return 0
	}
	labels := t.pending
	t.pending = t.pending[:0]
	slices.SortFunc(labels, func(a, b label) int { return cmp.Or(cmp.Compare(a.field, b.field), cmp.Compare(a.value, b.value)) })
	labels = slices.Compact(labels)
	var key []byte
	for _, l := range labels {
		key = strconv.AppendQuote(strconv.AppendQuote(key, l.field), l.value)
	}
	if set, known := t.indexes[string(key)]; known {
		return set
	}
	var kept []label // keeps no input buffer alive
	for _, l := range labels {
		kept = append(kept, label{strings.Clone(l.field), strings.Clone(l.value), l.role})
	}
	if t.sets = append(t.sets, kept); t.indexes == nil {
		t.indexes = map[string]labelSet{}
	}
	t.indexes[string(key)] = labelSet(len(t.sets))
	return labelSet(len(t.sets))
}

func (t *topics) labels(set labelSet) []label {
	if set == 0 {
		return nil
	}
	return t.sets[set-1]
}

// ofSpan returns the labels of an invocation together with those of its completion.
func (t *topics) ofSpan(s span) labelSet {
	if s.end == nil || s.end.labels == 0 || s.end.labels == s.call.labels {
		return s.call.labels
	}
	t.pending = append(append(t.pending, t.labels(s.call.labels)...), t.labels(s.end.labels)...)
	return t.endEvent()
}

// assign records the labels of the operation with an index.
func (t *topics) assign(index int, set labelSet) {
	for set != 0 && len(t.ofOps) <= index {
		t.ofOps = append(t.ofOps, 0)
	}
	if set != 0 {
		t.ofOps[index] = set
	}
}

func (t *topics) ofOp(index int) []label {
	if index >= len(t.ofOps) {
		return nil
	}
	return t.labels(t.ofOps[index])
}

// name returns a text that is equal for the sets of one topic.
func (t *topics) name(set labelSet) (name string) {
	for _, l := range t.labels(set) {
		if l.role == fields.NamesTopic {
			name += strconv.Quote(l.value)
		}
	}
	return name
}

// topicFields returns the fields that name topics, in order. It maps each to its value if the history has only one,
// and otherwise to "".
func (t *topics) topicFields() (names []string, constant map[string]string) {
	constant = map[string]string{}
	for _, set := range t.ofOps {
		for _, l := range t.labels(set) {
			if value, seen := constant[l.field]; l.role == fields.NamesTopic && !seen {
				constant[l.field] = l.value
			} else if seen && value != l.value {
				constant[l.field] = ""
			}
		}
	}
	return slices.Sorted(maps.Keys(constant)), constant
}

// logID identifies a partition of a topic. The topic is the quoted values of its fields.
type logID struct {
	topic     string
	partition op.Partition
}

// separateTopics gives the partitions of different topics different numbers. It returns an error if the topic of an
// operation is unclear, or if an ignored field suggests that one partition holds the operations of several logs.
func (r *Reader) separateTopics(ops []operation.Op) error {
	t := &r.topics
	if len(t.ofOps) == 0 {
		return nil
	}
	names, constant := t.topicFields()
	logs, shown, doubtful := make([]logID, len(ops)), map[logID]string{}, map[logID]map[string]string{}
	common := slices.Clone(names) // the fields that every operation has, unless it names no topic
	firstValues := map[string][]string{}
	for i := range ops {
		o, labels := &ops[i], t.ofOp(i)
		if named := slices.IndexFunc(labels, func(l label) bool { return l.role == fields.NamesTopic }); named >= 0 {
			common = slices.DeleteFunc(common, func(field string) bool {
				return !slices.ContainsFunc(labels, func(l label) bool { return l.field == field })
			})
			if len(common) == 0 {
				return r.errorAt(o.Line, o.Column, "%s: earlier operations name their log in another field; use the same one for all", excerpt.Name(labels[named].field))
			}
		}
		var values []string
		for _, field := range names {
			value, err := topicValue(labels, field, constant[field])
			if err != nil {
				return r.errorAt(o.Line, o.Column, "%s: %w", excerpt.Name(field), err)
			}
			values, logs[i].topic = append(values, value), logs[i].topic+strconv.Quote(value)
		}
		if logs[i].partition = o.Partition; doubtful[logs[i]] == nil {
			shown[logs[i]], doubtful[logs[i]] = strings.Join(values, "/"), map[string]string{}
			if err := r.checkSplit(o, names, values, firstValues); err != nil {
				return err
			}
		}
		if err := checkDoubtful(labels, doubtful[logs[i]], len(names) > 0); err != nil {
			return r.errorAt(o.Line, o.Column, "%w", err)
		}
	}
	if len(names) > 0 {
		r.renumber(ops, logs, shown)
	}
	return nil
}

// checkSplit returns an error if one of several fields that could each name the log splits a log of the likeliest. Such
// a field may as well identify a connection or a request. The values are those of o for the named fields, and first
// holds the earliest values for each value of the likeliest field.
//
// Two splits are known to be right: a topic's ID changes when it is created again, and Iggy's topics are within streams.
func (r *Reader) checkSplit(o *operation.Op, names, values []string, first map[string][]string) error {
	if len(names) < 2 {
		return nil
	}
	likeliest := slices.Index(names, slices.MinFunc(names, func(a, b string) int { return cmp.Compare(fields.NounOf(a), fields.NounOf(b)) }))
	if first[values[likeliest]] == nil {
		first[values[likeliest]] = values
	}
	for n, earlier := range first[values[likeliest]] {
		if earlier == values[n] {
			continue
		}
		text := fmt.Sprintf("both %q and %q may name the log, and %q has the %[2]s %[4]q and %[5]q: "+
			"give the log's whole name in one field, and rename the other to something unrelated",
			excerpt.Value(names[likeliest]), excerpt.Value(names[n]), excerpt.Value(values[likeliest]), excerpt.Value(earlier), excerpt.Value(values[n]))
		switch main, other := fields.NounOf(names[likeliest]), fields.NounOf(names[n]); {
		case main == fields.Topic && other == fields.Stream:
			r.restrict(operation.Iggy, o.Line, o.Column, "%s", text)
		case main != other:
			return r.errorAt(o.Line, o.Column, "%s", text)
		}
		r.notes.joined = excerpt.Name(names[likeliest]) + " and " + excerpt.Name(names[n])
	}
	return nil
}

// topicValue returns the value that an operation has for a field. If the whole history has one value, constant holds it.
func topicValue(labels []label, field, constant string) (value string, err error) {
	for _, l := range labels {
		if l.field == field && value != "" {
			return "", fmt.Errorf("the operation names both %q and %q; record it once for each", excerpt.Value(value), excerpt.Value(l.value))
		} else if l.field == field {
			value = l.value
		}
	}
	if value = cmp.Or(value, constant); value == "" {
		return "", errors.New("required on every operation, because the history names more than one")
	}
	return value, nil
}

// checkDoubtful compares the ignored labels of an operation with those seen in its partition, and adds them.
func checkDoubtful(labels []label, seen map[string]string, topicIsNamed bool) error {
	for _, l := range labels {
		doubtful := l.role == fields.MayNameLog || l.role == fields.MayNameTopic && !topicIsNamed
		if earlier := seen[l.field]; doubtful && earlier != "" && earlier != l.value {
			return fmt.Errorf("field %q may identify a log, and one partition has both %q and %q: "+
				"give that value as the operation's topic or partition, or rename the field to something unrelated to have it ignored",
				excerpt.Value(l.field), excerpt.Value(earlier), excerpt.Value(l.value))
		}
		seen[l.field] = l.value
	}
	return nil
}

// renumber gives each operation the number of its log, and names the logs as Kafka does: orders-0. The partitions of a
// history with one topic keep their numbers, to which its certificates refer.
func (r *Reader) renumber(ops []operation.Op, logs []logID, topicNames map[logID]string) {
	sorted := slices.SortedFunc(maps.Keys(topicNames), func(a, b logID) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	numbers, partitions := map[logID]op.Partition{}, map[int]string{}
	r.source.topics = map[op.Partition]string{}
	for n, id := range sorted {
		if numbers[id] = op.Partition(n); sorted[0].topic == sorted[len(sorted)-1].topic {
			numbers[id] = id.partition
		}
		r.source.topics[numbers[id]] = topicNames[id]
		partitions[int(numbers[id])] = topicNames[id] + "-" + r.source.PartitionName(id.partition)
	}
	for i := range ops {
		ops[i].Partition = numbers[logs[i]]
	}
	r.source.partitions = partitions
}
