package foreign

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

// These are the names that a history file uses for the fault injector's process (Jepsen's nemesis) and
// for its events, which describe the test and are not operations. Every event of that process counts as
// a fault, except "fault-free" and "settled" (all faults are healed), "fence" (earlier requests can no longer take
// effect), "contract" (declares what to check), "omitted" (operations were left out) and those of topicevents.go.
const (
	nemesis       = jsonl.Nemesis
	settledEvent  = "settled"
	fenceEvent    = "fence"
	contractEvent = "contract"
	// faultFreeEvent is like settledEvent, but does not say that the broker has caught up.
	faultFreeEvent = "fault-free"
	// unsettledEvent counts as a fault, because the broker may be changing its leader. No fault was
	// injected, so it does not excuse a request that keeps failing.
	unsettledEvent = "unsettled"
	// omittedEvent ends a settled period in an excerpt. Unlike a fault, it excuses no lost nak.
	omittedEvent = "omitted"
	// faultEvent is the name under which Write writes every fault.
	faultEvent = "fault"
)

// nemesisEvent is an event of the fault injector: a fault, "settled" (all faults are healed) or
// "fence" (earlier requests can no longer take effect).
type nemesisEvent struct {
	f            string
	time, before stamp
}

func isFault(f string) bool {
	return f != settledEvent && f != faultFreeEvent && f != fenceEvent && f != omittedEvent
}

// nemesisLine reads a JSON line that the fault injector (the nemesis) logged.
func (r *Reader) nemesisLine(v *form.Value) error {
	f, value := fields.Where(v, "f").Text, fields.Where(v, "value")
	if f == contractEvent {
		return r.declare(value)
	} else if isTopicEvent(f) {
		return r.topicEvent(v, f)
	}
	time := fields.Where(v, "time")
	if before := value.Get("before"); f == fenceEvent && before != nil && before.Kind != form.Nil {
		return r.addNemesis(f, before, time)
	}
	return r.addNemesis(f, time, time)
}

// addNemesis records an event of the fault injector (the nemesis); f is the event's name.
//
// A fault may have a missing or malformed time, because that time is often not needed. It is
// needed, and the error is reported later, if the history marks fault-free periods with "settled"
// events: the next fault ends each such period.
func (r *Reader) addNemesis(f string, before, time *form.Value) error {
	fault := isFault(f)
	c := &r.clock
	if fault {
		c = &clock{kind: r.clock.kind}
	}
	e := nemesisEvent{f: f}
	var err error
	if e.time, err = c.parse(time); err != nil && fault {
		r.untimedFault = cmp.Or(r.untimedFault, r.errorAt(r.line(time.Line), time.Column, "time: a fault needs a time in a history with settled or fault-free events"))
		return nil
	} else if err != nil {
		return fields.About("time", err)
	}
	if e.before, err = c.parse(before); err != nil {
		return fields.About("before", err)
	}
	if e.before.compare(e.time) > 0 {
		return before.Errorf("before: %s is later than the time of the fence, %s", before.Text, time.Text)
	}
	r.nemesis = append(r.nemesis, e)
	return nil
}

// applyNemesis stores in each operation when the nearest faults began and were healed, and when its
// request could no longer take effect. These times come from the fault injector's events. If such an
// event has the same timestamp as a call or return, the order that constrains the broker less is assumed.
func (r *Reader) applyNemesis(ops []operation.Op) error {
	if len(r.nemesis) == 0 {
		return nil
	}
	slices.SortStableFunc(r.nemesis, func(a, b nemesisEvent) int { return a.time.compare(b.time) })
	r.source.outages = outagesOf(r.nemesis)
	var t timeline
	declaresNoFault := false
	for _, e := range r.nemesis {
		switch e.f {
		case settledEvent:
			t.settled = append(t.settled, settledPeriod{r.source.instantAt(e.time), operation.Never - 1, len(t.faults)})
		case faultFreeEvent:
			declaresNoFault = true
		case omittedEvent:
			if n := len(t.settled) - 1; n >= 0 {
				t.settled[n].to = min(t.settled[n].to, r.source.instantBefore(e.time))
			}
		case fenceEvent:
			t.fences = append(t.fences, fence{r.source.instantBefore(e.before), r.source.instantAt(e.time)})
		default:
			t.faults = append(t.faults, r.source.instantBefore(e.time))
		}
	}
	if (len(t.settled) > 0 || declaresNoFault) && r.untimedFault != nil {
		return r.untimedFault
	}
	for n := range t.settled {
		if p := &t.settled[n]; p.nextFault < len(t.faults) {
			p.to = min(p.to, t.faults[p.nextFault])
		}
	}
	t.annotate(ops)
	return nil
}

var declarationFields = [...]string{"semantics", "allow", "commits", "max_purge_delay", "max_marker_delay", "delivery_limit", "limits", "time_unit", "excerpt", "recorded"}

// declare reads the event in which a history declares its contract. It refuses unknown fields,
// because ignoring one could change the verdict.
func (r *Reader) declare(v *form.Value) error {
	if v.Kind != form.Map || v.Get("semantics") == nil {
		return v.Errorf("value: a contract event needs an object with the field semantics")
	}
	d := &history.Declaration{}
	for i := 0; i < len(v.Items); i += 2 {
		key, x := &v.Items[i], &v.Items[i+1]
		var err error
		switch name := fields.CanonicalName(key.Text); {
		case x.Kind == form.Nil, name == "note":
		case name == "semantics":
			err = fields.Text(x, &d.Semantics)
		case name == "allow":
			err = fields.List(x, &d.Allow, fields.Text)
		case name == "commits":
			err = fields.Text(x, &d.Commits)
		case name == "max_purge_delay":
			err = fields.Text(x, &d.MaxPurgeDelay)
		case name == "max_marker_delay":
			err = fields.Text(x, &d.MaxMarkerDelay)
		case name == "time_unit":
			_, err = fields.OneOf(name, x, TimeUnits)
			d.TimeUnit = strings.ToLower(strings.Clone(x.Text))
		case name == "excerpt":
			_, err = fields.OneOf(name, x, []string{"contiguous", "sparse"})
			d.Excerpt = strings.ToLower(strings.Clone(x.Text))
		case name == "recorded":
			err = fields.Truth(x, &d.Recorded)
		case name == "delivery_limit":
			d.DeliveryLimit = new(uint32)
			err = fields.Unsigned(x, d.DeliveryLimit)
		case name == "limits":
			err = readLimits(x, &d.Limits)
		default:
			return key.Errorf("unknown field %q of a contract event: expected one of %v", key.Text, declarationFields)
		}
		if err != nil {
			return fields.About(key.Text, err)
		}
	}
	if r.declared != nil && !reflect.DeepEqual(r.declared, d) {
		return v.Errorf("the history declares two different contracts")
	}
	r.declared, r.decoder.Verbatim = d, d.Semantics == OpaqueContract
	return nil
}

func readLimits(v *form.Value, to *history.Limits) error {
	if v.Kind != form.Map {
		return v.Errorf("expected an object, got %s", v.Kind)
	}
	for i := 0; i < len(v.Items); i += 2 {
		key, x := &v.Items[i], &v.Items[i+1]
		if x.Kind == form.Nil {
			continue
		}
		var value string
		if err := fields.Text(x, &value); err != nil {
			return fields.About(key.Text, err)
		}
		if err := to.Set(fields.CanonicalName(key.Text), fields.Integral(value)); err != nil {
			return key.Errorf("%w", err)
		}
	}
	return nil
}
