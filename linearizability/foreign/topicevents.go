package foreign

import (
	"cmp"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

// The events in this file say what a recorder knows besides the operations. Each concerns the topic that it names, or
// else all. None is a fault.

// Omission is something that a history lacks.
type Omission struct {
	history.Omission
	// Error is set if the recorder has failed, so that the history may lack writes. A failure of Topic then proves nothing.
	Error bool
}

// topicEvents holds the events of a history, by the name of their topic or "".
type topicEvents struct {
	allowances map[string][]string
	limits     map[string][]limitsEvent
	omissions  []Omission
}

func isTopicEvent(f string) bool {
	return f == history.AllowEvent || f == history.LimitsEvent || f == history.OmissionEvent || f == history.ErrorEvent
}

// members maps the names of an event's fields to the functions that read them.
type members map[string]func(*form.Value) error

// read refuses unknown fields, because ignoring one could change the verdict.
func (m members) read(event *form.Value, f string) error {
	v := event.Get("value")
	if v == nil || v.Kind != form.Map {
		return event.Errorf("value: a %s event needs an object", f)
	}
	for i := 0; i < len(v.Items); i += 2 {
		switch key, x := &v.Items[i], &v.Items[i+1]; {
		case x.Kind == form.Nil, key.Text == "note":
		case m[key.Text] == nil:
			return key.Errorf("unknown field %q of a %s event", key.Text, f)
		default:
			if err := m[key.Text](x); err != nil {
				return fields.About(key.Text, err)
			}
		}
	}
	return nil
}

func textInto(to *string) func(*form.Value) error {
	return func(x *form.Value) error { return fields.Text(x, to) }
}

func (r *Reader) topicEvent(event *form.Value, f string) error {
	var topic string
	if name := event.Get("topic"); name != nil && name.Kind != form.Nil {
		if err := fields.Text(name, &topic); err != nil {
			return fields.About("topic", err)
		}
	}
	e := &r.topicEvents
	if e.limits == nil {
		e.allowances, e.limits = map[string][]string{}, map[string][]limitsEvent{}
	}
	switch f {
	case history.AllowEvent:
		var names []string
		err := members{"allow": func(x *form.Value) error { return fields.List(x, &names, fields.Text) }}.read(event, f)
		e.allowances[topic] = append(e.allowances[topic], names...)
		return err
	case history.LimitsEvent:
		return r.limitsEvent(event, topic)
	}
	o := Omission{history.Omission{Topic: topic, Undecided: f == history.ErrorEvent}, f == history.ErrorEvent}
	known := members{"why": textInto(&o.Why)}
	if !o.Error {
		known["what"], known["undecided"] = textInto(&o.What), func(x *form.Value) error { return fields.Truth(x, &o.Undecided) }
	}
	err := known.read(event, f)
	if err == nil && (o.Why == "" || o.What == "" && !o.Error) {
		return event.Errorf("value: a %s event lacks its text", f)
	}
	e.omissions = append(e.omissions, o)
	return err
}

// applyAllowances stores in each operation those of its topic.
func (r *Reader) applyAllowances(ops []operation.Op) {
	all := r.topicEvents.allowances
	if len(all) == 0 {
		return
	}
	type key struct {
		topic string
		*operation.Conditions
	}
	shared := map[key]*operation.Conditions{}
	for i := range ops {
		o := &ops[i]
		k := key{r.source.TopicName(o.Partition), o.Conditions}
		if _, known := shared[k]; !known {
			c, names := o.Under(), slices.Concat(all[""], all[k.topic])
			slices.Sort(names)
			shared[k] = o.Conditions
			if len(names) > 0 {
				c.Allow = strings.Join(slices.Compact(names), " ")
				shared[k] = &c
			}
		}
		o.Conditions = shared[k]
	}
}

// omissions returns those of the events, and that of a recording whose recorder did not finish.
func (r *Reader) omissions() []Omission {
	all := r.topicEvents.omissions
	if d := cmp.Or(r.declared, &history.Declaration{}); d.Recorded && d.Excerpt != "" {
		all = append(all, Omission{history.Omission{Why: "the recorder has not completed the file", Undecided: true}, true})
	}
	return all
}
