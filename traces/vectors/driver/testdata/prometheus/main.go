// Command prometheus is an adapter for the write-ahead log of Prometheus, which has no offsets. A batch is one record of
// series, whose references are the offsets. The recovery and the truncation make the calls that Prometheus's head makes.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/record"
	"github.com/prometheus/prometheus/tsdb/wlog"
	"github.com/prometheus/prometheus/util/compression"
)

var (
	segmentBytes = flag.Int("segment", 32<<10, "the bytes of a segment, a multiple of 32 KiB")
	powerLosses  = flag.Bool("power-losses", false, "do not declare kills-only, although the log promises no more")

	quiet = slog.New(slog.DiscardHandler)
)

type request struct {
	Do, Dir string
	From    int
	Op      struct {
		Kind     string
		Messages []string
		Offset   int
	}
}

type object = map[string]any

type log struct {
	*wlog.WL
	start, end int
	bodies     map[int]string
}

func main() {
	flag.Parse()
	var l log
	for input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var q request
		if input.Decode(&q) != nil {
			return
		}
		reply := object{"result": "ok"}
		if err := l.answer(q, reply); err != nil {
			reply = object{"result": "error", "why": err.Error()}
		}
		_ = output.Encode(reply)
	}
}

func (l *log) answer(q request, reply object) (err error) {
	switch {
	case q.Do == "hello":
		reply["suites"], reply["features"] = []string{"delete-records"}, []string{"directory", "kills-only", "durable-appends"}
		if *powerLosses {
			reply["features"] = []string{"directory"}
		}
	case q.Do == "open":
		return l.open(q.Dir)
	case l.WL == nil:
	case q.Do == "close":
		return l.Close()
	case q.Do == "checkpoint":
		return l.Sync()
	case q.Do == "view":
		messages, err := l.read(l.start)
		reply["view"] = object{"start": l.start, "end": l.end, "messages": messages}
		return err
	case q.Do == "read":
		reply["messages"], err = l.read(q.From)
	case q.Op.Kind == "append":
		batch := make([]record.RefSeries, len(q.Op.Messages))
		for i, m := range q.Op.Messages {
			batch[i] = record.RefSeries{Ref: chunks.HeadSeriesRef(l.end + i), Labels: labels.FromStrings("body", m)}
		}
		return l.write(batch...)
	case q.Op.Kind != "deleteRecords":
	case q.Op.Offset < -1 || q.Op.Offset > l.end:
		reply["result"] = "invalid"
	default:
		err = l.deleteBefore(q.Op.Offset)
		reply["start"] = l.start
	}
	return err
}

func (l *log) open(dir string) (err error) {
	*l = log{bodies: map[int]string{}}
	l.WL, err = wlog.NewSize(quiet, nil, filepath.Join(dir, "wal"), *segmentBytes, compression.Snappy)
	if err != nil {
		return err
	}
	if err := l.replay(); err != nil {
		return l.Repair(err)
	}
	return nil
}

// replay loads the last checkpoint, and the segments after it.
func (l *log) replay() error {
	dir, first, err := wlog.LastCheckpoint(l.Dir())
	if err == nil {
		segments, err := wlog.NewSegmentsReader(dir)
		if err != nil {
			return err
		}
		defer segments.Close()
		if err := l.load(wlog.NewReader(segments)); err != nil {
			return err
		}
		first++
	}
	_, last, err := wlog.Segments(l.Dir())
	for i := first; i <= last && err == nil; i++ {
		var segment *wlog.Segment
		if segment, err = wlog.OpenReadSegment(wlog.SegmentName(l.Dir(), i)); err == nil {
			err = l.load(wlog.NewReader(wlog.NewSegmentBufReader(segment)))
			_ = segment.Close() // it was only read
		}
	}
	return err
}

func (l *log) load(r *wlog.Reader) error {
	decoder := record.NewDecoder(nil, quiet)
	for r.Next() {
		series, err := decoder.Series(r.Record(), nil)
		if err != nil {
			return &wlog.CorruptionErr{Err: err, Segment: r.Segment(), Offset: r.Offset()}
		}
		l.apply(series)
	}
	return r.Err()
}

// apply changes the memory. A series without a body marks a new start.
func (l *log) apply(series []record.RefSeries) {
	for _, s := range series {
		if offset := int(s.Ref); s.Labels.Has("body") {
			l.bodies[offset], l.end = s.Labels.Get("body"), max(l.end, offset+1)
		} else {
			l.start, l.end = max(l.start, offset), max(l.end, offset)
		}
	}
}

func (l *log) write(series ...record.RefSeries) error {
	err := l.Log(new(record.Encoder).Series(series, nil))
	if err == nil {
		l.apply(series)
	}
	return err
}

func (l *log) deleteBefore(offset int) error {
	if offset == -1 {
		offset = l.end
	}
	if offset <= l.start {
		return nil
	}
	if err := l.write(record.RefSeries{Ref: chunks.HeadSeriesRef(offset)}); err != nil {
		return err
	}
	return l.truncate()
}

// truncate replaces the older two thirds of the segments with a checkpoint.
func (l *log) truncate() error {
	first, last, err := wlog.Segments(l.Dir())
	if err != nil {
		return err
	}
	if _, err := l.NextSegment(); err != nil {
		return err
	}
	last = first + (last-1-first)*2/3
	if last <= first {
		return nil
	}
	keep := func(ref chunks.HeadSeriesRef) bool { return int(ref) >= l.start }
	if _, err := wlog.Checkpoint(quiet, l.WL, first, last, keep, 0, false, false); err != nil {
		return err
	}
	_ = errors.Join(l.Truncate(last+1), wlog.DeleteCheckpoints(l.Dir(), last)) // the head only logs these errors
	return nil
}

func (l *log) read(from int) ([]string, error) {
	messages := []string{}
	for offset := max(from, l.start); offset < l.end; offset++ {
		body, found := l.bodies[offset]
		if !found {
			return nil, fmt.Errorf("no record for offset %d", offset)
		}
		messages = append(messages, body)
	}
	return messages, nil
}
