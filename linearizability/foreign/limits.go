package foreign

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// This file derives from the limits of a topic when each of its messages may be removed. The rules are those of Kafka
// (UnifiedLog.deleteOldSegments), as if each message had a segment of its own.

// unlimited is a limit that a topic does not have.
const unlimited = -1

// limitsEvent holds the limits of a topic until its next such event.
type limitsEvent struct {
	from stamp
	topicLimits
	line, column int
}

type topicLimits struct {
	ageMillis, bytes int64
	// tombstoneMillis is the retention of tombstones in a compacted topic. Other topics have unlimited.
	tombstoneMillis int64
}

var noLimits = topicLimits{unlimited, unlimited, unlimited}

func (r *Reader) limitsEvent(event *form.Value, topic string) (err error) {
	e := limitsEvent{topicLimits: noLimits, line: r.line(event.Line), column: event.Column}
	if e.from, err = r.clock.parse(fields.Where(event, "time")); err != nil {
		return fields.About("time", err)
	}
	err = members{
		"age_ms":       func(x *form.Value) error { return fields.NotNegative(x, &e.ageMillis) },
		"bytes":        func(x *form.Value) error { return fields.NotNegative(x, &e.bytes) },
		"tombstone_ms": func(x *form.Value) error { return fields.NotNegative(x, &e.tombstoneMillis) },
	}.read(event, history.LimitsEvent)
	r.topicEvents.limits[topic] = append(r.topicEvents.limits[topic], e)
	return err
}

// HasLimits reports whether the history states limits for the topic of a partition.
func (s *Source) HasLimits(p op.Partition) bool { return s.limits[p] != nil }

// HasSizeLimit reports whether one of them is on the size.
func (s *Source) HasSizeLimit(p op.Partition) bool {
	return slices.ContainsFunc(s.limits[p], func(period limitsPeriod) bool { return period.bytes != unlimited })
}

// WriteLimits writes those limits as events that name no topic, for a file of Source.Write with only that partition.
func (s *Source) WriteLimits(w io.Writer, p op.Partition) error {
	var lines []byte
	for _, period := range slices.Backward(s.limits[p]) {
		limits := map[string]int64{"age_ms": period.ageMillis, "bytes": period.bytes, "tombstone_ms": period.tombstoneMillis}
		maps.DeleteFunc(limits, func(_ string, limit int64) bool { return limit == unlimited })
		value, _ := json.Marshal(limits) // numbers cannot fail
		if period.from <= period.through {
			lines = jsonl.AppendNemesis(lines, history.LimitsEvent, value, jsonl.Time{Text: s.TimeText(max(period.from, 1))})
		}
	}
	_, err := w.Write(lines)
	return err
}

// limitsPeriod is a limitsEvent that is in force from one instant through another.
type limitsPeriod struct {
	topicLimits
	from, through int64
}

// applyWire converts the times in Ask.Wire to instants, and fills in the fields that follow from the limits.
func (r *Reader) applyWire(ops []operation.Op) error {
	limited, last := map[op.Partition][]*operation.Op{}, int64(0)
	for i := range ops {
		o := &ops[i]
		last = max(last, o.Call)
		if o.Return != operation.Never {
			last = max(last, o.Return)
		}
		if len(r.limitsOf(o.Partition)) > 0 {
			limited[o.Partition] = append(limited[o.Partition], o)
		}
		if o.Ask.Wire == nil {
			continue
		}
		if err := checkWire(o); err != nil {
			return r.errorAt(o.Line, o.Column, "on_wire: %w", err)
		}
		for _, t := range []*int64{&o.Ask.Wire.Held, &o.Ask.Wire.Acknowledged} {
			if *t != 0 {
				*t = max(r.source.instantAt(stamp{whole: *t}), 1)
			}
		}
	}
	tick, err := r.tickOfLimits()
	if err != nil {
		return err
	}
	r.source.limits = map[op.Partition][]limitsPeriod{}
	for p, log := range limited {
		r.source.limits[p] = r.periods(r.limitsOf(p), last)
		r.applyLimits(log, r.source.limits[p], tick)
	}
	return nil
}

// checkWire returns an error unless each list in on_wire fits the payloads.
func checkWire(o *operation.Op) error {
	switch w, n := o.Ask.Wire, len(o.Ask.Payloads); {
	case len(w.AgesMillis) > 1 && len(w.AgesMillis) != n:
		return fmt.Errorf("age_ms has %d ages for %d payloads", len(w.AgesMillis), n)
	case w.Keys != nil && len(w.Keys) != n:
		return fmt.Errorf("keys has %d keys for %d payloads", len(w.Keys), n)
	case w.ReadKeys != nil && len(w.ReadKeys) != len(o.Answer.Records):
		return fmt.Errorf("read_keys has %d keys for %d records", len(w.ReadKeys), len(o.Answer.Records))
	case slices.ContainsFunc(w.Tombstones, func(k uint32) bool { return int(k) >= n || o.SubjectOf(int(k)) == "" }):
		return errors.New("tombstones: expected the indexes, from 0, of payloads that have a key")
	}
	return nil
}

// applyLimits fills in the derived fields of the operations of one partition.
func (r *Reader) applyLimits(log []*operation.Op, periods []limitsPeriod, tick time.Duration) {
	var appends []*operation.Op
	onlyLimited := &operation.Wire{Limited: slices.ContainsFunc(periods, func(p limitsPeriod) bool { return p.ageMillis != unlimited || p.bytes != unlimited })}
	for _, o := range log {
		compaction := r.compactionAfter(o.Call, periods, tick)
		if o.Ask.Wire == nil && o.F != operation.Append && compaction == nil {
			o.Ask.Wire = onlyLimited
			continue
		}
		o.Ask.Wire = cmp.Or(o.Ask.Wire, new(operation.Wire))
		o.Ask.Wire.Limited, o.Ask.Wire.Compaction = onlyLimited.Limited, compaction
		if o.F == operation.Append && o.Outcome != operation.NoEffect {
			appends = append(appends, o)
		}
	}
	r.expireByAge(appends, periods, tick)
	expireBySize(appends, periods)
}

// compactionAfter returns Wire.Compaction for a request with the given call.
func (r *Reader) compactionAfter(call int64, periods []limitsPeriod, tick time.Duration) (c *operation.Compaction) {
	for _, p := range periods {
		if p.tombstoneMillis == unlimited || p.through < call {
			continue
		}
		c = cmp.Or(c, &operation.Compaction{From: operation.Never, TombstonesExpire: operation.Never})
		c.From = min(c.From, max(call, p.from))
		// A tombstone keeps the time that the cleaner has given it, even if the period has ended by then.
		c.TombstonesExpire = min(c.TombstonesExpire, max(r.millisAfter(call, p.tombstoneMillis, tick), p.from))
	}
	return c
}

// longestMillis is the longest time that a time.Duration holds.
const longestMillis = int64(math.MaxInt64 / time.Millisecond)

// millisAfter returns the first instant that is at least some milliseconds after another.
func (r *Reader) millisAfter(instant, millis int64, tick time.Duration) int64 {
	if millis <= 0 {
		return instant
	}
	later := r.source.stampOf(instant).plus(inTicks(time.Duration(min(millis, longestMillis))*time.Millisecond, tick))
	return min(r.source.instantBefore(later), operation.Never-1) + 1
}

// limitsOf returns the events of a partition's topic, or nil if none sets a limit.
func (r *Reader) limitsOf(p op.Partition) []limitsEvent {
	if len(r.topicEvents.limits) == 0 {
		return nil
	}
	events := r.topicEvents.limits[r.source.TopicName(p)]
	if events == nil {
		events = r.topicEvents.limits[""]
	}
	if !slices.ContainsFunc(events, func(e limitsEvent) bool { return e.topicLimits != noLimits }) {
		return nil
	}
	return events
}

// tickOfLimits returns the unit of the history's times. It may be 0 if no limit needs it.
func (r *Reader) tickOfLimits() (time.Duration, error) {
	if r.clock.kind == zonedTime || r.clock.kind == localTime {
		return time.Second, nil
	}
	if r.declared != nil && r.declared.TimeUnit != "" {
		return time.ParseDuration("1" + r.declared.TimeUnit)
	}
	first := limitsEvent{line: math.MaxInt}
	for _, events := range r.topicEvents.limits {
		for _, e := range events {
			if (e.ageMillis != unlimited || e.tombstoneMillis > 0) && e.line < first.line {
				first = e
			}
		}
	}
	if first.line == math.MaxInt {
		return 0, nil
	}
	return 0, r.errorAt(first.line, first.column, "age_ms, tombstone_ms: a time needs a contract event with the field time_unit")
}

// periods returns those of a topic's events. The last one ends with the history, and an event replaces earlier ones of its time.
func (r *Reader) periods(events []limitsEvent, last int64) []limitsPeriod {
	slices.SortStableFunc(events, func(a, b limitsEvent) int { return a.from.compare(b.from) })
	var periods []limitsPeriod
	for n, e := range slices.Backward(events) {
		if n+1 < len(events) && events[n+1].from.compare(e.from) == 0 {
			continue
		}
		from := r.source.instantBefore(e.from) + 1
		periods = append(periods, limitsPeriod{e.topicLimits, from, last})
		last = min(last, from) // a reply at that instant may show what the earlier limits removed before it
	}
	return periods
}

func (r *Reader) expireByAge(appends []*operation.Op, periods []limitsPeriod, tick time.Duration) {
	for _, o := range appends {
		ages := o.Ask.Wire.AgesMillis
		if ages == nil {
			ages = []int64{0}
		}
		for _, p := range periods {
			for k := 0; k < len(ages) && p.ageMillis != unlimited; k++ {
				left := min(p.ageMillis, longestMillis) - min(max(ages[k], -longestMillis), longestMillis)
				p.expire(o, k, r.millisAfter(o.Call, left, tick))
			}
		}
	}
}

// expireBySize lets an append go once those that may be stored after it reach the limit. Each counts from its call,
// because a leader also counts what is not replicated.
func expireBySize(appends []*operation.Op, periods []limitsPeriod) {
	if !slices.ContainsFunc(periods, func(p limitsPeriod) bool { return p.bytes != unlimited }) {
		return
	}
	slices.SortStableFunc(appends, func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) })
	through, total := make([]int64, len(appends)), int64(0)
	for n, o := range appends {
		total += o.Ask.Wire.Bytes
		through[n] = total
	}
	var open []*operation.Op // the earlier appends that have yet to return
	var unanswered int64     // the bytes of those that never do
	for n, o := range appends {
		open = slices.DeleteFunc(open, func(earlier *operation.Op) bool { return earlier.Return < o.Call })
		overtaken := unanswered
		for _, earlier := range open {
			if a, b := earlier.Answer.Position, o.Answer.Position; a == nil || b == nil || a.Offset > b.Offset {
				overtaken += earlier.Ask.Wire.Bytes
			}
		}
		for _, p := range periods {
			filled := n + sort.Search(len(appends)-n, func(k int) bool { return through[n+k]-through[n]+overtaken >= p.bytes })
			for k := 0; k < max(len(o.Ask.Wire.AgesMillis), 1) && p.bytes != unlimited && filled < len(appends); k++ {
				p.expire(o, k, appends[filled].Call)
			}
		}
		if o.Return == operation.Never {
			unanswered += o.Ask.Wire.Bytes
		} else {
			open = append(open, o)
		}
	}
}

// expire records that element k of an append's Expires exceeds a limit of the period from the given instant on.
func (p limitsPeriod) expire(o *operation.Op, k int, exceeds int64) {
	due, w := max(exceeds, o.Call, p.from), o.Ask.Wire
	if due > p.through {
		return
	}
	if w.Expires == nil {
		w.Expires = slices.Repeat([]int64{operation.Never}, max(len(w.AgesMillis), 1))
	}
	w.Expires[k] = min(w.Expires[k], due)
}
