package foreign

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Source maps the line, process, partition and time numbers of operations back to the text of their
// files. The zero value maps every number to itself.
type Source struct {
	files                 []sourceFile
	processes, partitions map[int]string
	topics                map[op.Partition]string
	limits                map[op.Partition][]limitsPeriod // the latest period first
	outages               []outage
	clock                 clock
	times                 []stamp // time of each instant, from 1; nil if instants equal times
	untimed               bool    // instants are event numbers, not times
}

// sourceFile is one file of a merged history. It owns the line numbers above base, up to the base
// of the next file.
type sourceFile struct {
	name string
	base int
}

// Locate maps the Line of an operation to its file, or "", and the line in that file.
func (s *Source) Locate(line int) (file string, fileLine int) {
	for _, f := range slices.Backward(s.files) {
		if line > f.base {
			return f.name, line - f.base
		}
	}
	return "", line
}

// ProcessName returns the name of a process in its file; in a merged history, such as "3 of a.csv".
func (s *Source) ProcessName(process int) string { return nameOf(s.processes, process) }

// PartitionName returns the name that the history files use for a partition.
func (s *Source) PartitionName(p op.Partition) string { return nameOf(s.partitions, int(p)) }

// TopicName returns the topic, stream or queue of a partition, or "" if the history names none.
func (s *Source) TopicName(p op.Partition) string { return s.topics[p] }

func nameOf(names map[int]string, number int) string {
	if name, ok := names[number]; ok {
		return name
	}
	return strconv.Itoa(number)
}

// TimeText returns the time of a call or return as its file writes it, or "never".
func (s *Source) TimeText(instant int64) string {
	switch {
	case instant == operation.Never:
		return "never"
	case s.hasTime(instant):
		return s.clock.text(s.times[instant-1])
	}
	return strconv.FormatInt(instant, 10)
}

// HasTimes reports whether delays can be measured. A Jepsen history may only number its events.
func (s *Source) HasTimes() bool { return !s.untimed }

func (s *Source) hasTime(instant int64) bool { return 1 <= instant && instant <= int64(len(s.times)) }

// Delayed returns a function that adds a delay to a logical time, an event's rank in the history.
// The delay is measured by the file's timestamps, and the result is the rank of the last event
// within it. The argument is the delay: a number in the file's time unit, or a Go duration if the
// file has ISO-8601 times.
func (s *Source) Delayed(by string) (func(instant int64) int64, error) {
	delayed, err := s.After(by, "")
	if err != nil {
		return nil, fmt.Errorf("delay %q: %w", by, err)
	}
	return delayed, nil
}

// After is like Delayed for a history whose numeric times have a known unit, such as "ms". It then takes a Go duration
// too. The unit may be empty.
func (s *Source) After(by, unit string) (func(instant int64) int64, error) {
	delay, err := s.parseDelay(by, unit)
	if err != nil {
		return nil, err
	}
	return func(instant int64) int64 {
		if !s.hasTime(instant) {
			return stamp{whole: instant}.plus(delay).whole
		}
		return s.instantAt(s.times[instant-1].plus(delay))
	}, nil
}

// Reaches is like After, but its function returns the first instant at which the delay has passed.
func (s *Source) Reaches(by, unit string) (func(instant int64) int64, error) {
	delay, err := s.parseDelay(by, unit)
	if err != nil {
		return nil, err
	}
	return func(instant int64) int64 {
		return min(s.instantBefore(s.stampOf(instant).plus(delay)), operation.Never-1) + 1
	}, nil
}

// Elapsed returns the time between two instants, in the unit of the history's times. It reports whether that is seconds,
// because the times are ISO-8601.
func (s *Source) Elapsed(from, to int64) (elapsed float64, seconds bool) {
	if !s.hasTime(from) || !s.hasTime(to) {
		return float64(to - from), false
	}
	a, b := s.times[from-1], s.times[to-1]
	return float64(b.whole-a.whole) + float64(b.fraction-a.fraction)/wholeUnit, s.clock.kind != numericTime
}

// instantAt converts timestamp t to a logical time, a rank in the order of events. It returns the
// rank of the last event whose timestamp is at most t.
func (s *Source) instantAt(t stamp) int64 {
	if s.times == nil {
		return min(t.whole, operation.Never-1)
	}
	return int64(sort.Search(len(s.times), func(i int) bool { return s.times[i].compare(t) > 0 }))
}

// instantBefore converts timestamp t to a logical time, a rank in the order of events. It returns
// the rank of the last event whose timestamp is less than t.
func (s *Source) instantBefore(t stamp) int64 {
	if s.times == nil && t.fraction == 0 {
		return t.whole - 1
	} else if s.times == nil {
		return t.whole
	}
	return int64(sort.Search(len(s.times), func(i int) bool { return s.times[i].compare(t) >= 0 }))
}

// TimeUnits lists the units that numeric times may have.
var TimeUnits = []string{"ns", "us", "ms", "s"}

// CoarsestUnit returns the coarsest unit that the numeric times of ops can have, if no clock has run for 200 years and
// most replies come within the timeout. Unix milliseconds, for example, cannot be seconds.
func (s *Source) CoarsestUnit(ops []operation.Op, timeout time.Duration) string {
	const oldestClock = 200 * 365 * 24 * time.Hour
	var latest int64
	latencies := []float64{0}
	for i := range ops {
		o := &ops[i]
		latest = max(latest, o.Call)
		if o.HasAnswer() {
			elapsed, _ := s.Elapsed(o.Call, o.Return)
			latencies = append(latencies, elapsed)
		}
	}
	if s.hasTime(latest) {
		latest = s.times[latest-1].whole
	}
	slices.Sort(latencies)
	median := latencies[(len(latencies)-1)/2]
	for _, unit := range slices.Backward(TimeUnits) {
		if tick, _ := time.ParseDuration("1" + unit); latest <= int64(oldestClock/tick) && median <= float64(timeout/tick) {
			return unit
		}
	}
	return TimeUnits[0]
}

// parseDelay converts a number or a duration to the unit of the history's times.
func (s *Source) parseDelay(by, unit string) (stamp, error) {
	iso := s.clock.kind == zonedTime || s.clock.kind == localTime
	number, isNumber := parseDecimal(by)
	d, notDuration := time.ParseDuration(by)
	switch {
	case s.untimed:
		return stamp{}, errors.New("the history's events have no times, or times that contradict their indexes")
	case iso && (notDuration != nil || d < 0):
		return stamp{}, errors.New("expected a duration of 0 or more, such as 250ms, because the history has ISO-8601 times")
	case iso:
		unit = "s"
	case isNumber && number.whole >= 0:
		return number, nil
	case notDuration != nil || d < 0:
		return stamp{}, errors.New("expected a number of 0 or more, in the unit of the history's times, or a duration such as 250ms")
	case unit == "":
		return stamp{}, fmt.Errorf("the history's times are numbers of an unknown unit: name it with --time-unit (%s), or give a plain number in that unit",
			strings.Join(TimeUnits, ", "))
	}
	tick, err := time.ParseDuration("1" + unit)
	if err != nil || !slices.Contains(TimeUnits, unit) {
		return stamp{}, fmt.Errorf("time unit %q: expected one of %s", unit, strings.Join(TimeUnits, ", "))
	}
	return inTicks(d, tick), nil
}

// inTicks converts a duration to a unit.
func inTicks(d, tick time.Duration) stamp {
	return stamp{whole: int64(d / tick), fraction: int64(d%tick) * (wholeUnit / int64(tick))}
}

// stampOf returns the time of an instant.
func (s *Source) stampOf(instant int64) stamp {
	if s.hasTime(instant) {
		return s.times[instant-1]
	}
	return stamp{whole: instant}
}
