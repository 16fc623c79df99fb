package traffic

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

// nemesis is the JSON process name of the history events that are not client operations, such as
// faults.
const nemesis = `"nemesis"`

// failureDelay is how long the recorder waits for requests in flight to fail once all of the broker's
// nodes are down.
const failureDelay = 100 * time.Millisecond

// Counts holds the numbers of operations and other events in a recorded history.
type Counts struct {
	Operations int `json:"operations"`
	// Purges counts the acknowledged purge and delete-records requests.
	Purges int `json:"purges"`
	// Failed operations had no effect. Unknown ones may have had one.
	Failed  int `json:"failed"`
	Unknown int `json:"unknown"`
	// Settled and Fences count those events of the history.
	Settled int `json:"settled"`
	Fences  int `json:"fences"`
}

// Recorder streams a history as JSON lines. Times are microseconds since its creation and
// rise strictly. It is safe for concurrent use.
type Recorder struct {
	start  time.Time
	redact *strings.Replacer

	mu     sync.Mutex
	out    *bufio.Writer // keeps its first error for Flush
	last   int64
	lines  int
	counts Counts
	fencer *fencer // nil if the history gets no fences
	err    error
}

// NewRecorder returns a recorder that passes the text of errors through redact.
func NewRecorder(w io.Writer, redact *strings.Replacer) *Recorder {
	return &Recorder{start: time.Now(), redact: redact, out: bufio.NewWriterSize(w, 64<<10)}
}

// Micros converts a time to the clock of the history.
func (r *Recorder) Micros(t time.Time) int64 { return t.Sub(r.start).Microseconds() }

// Counts returns the numbers of operations and other events recorded so far.
func (r *Recorder) Counts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts
}

// Flush writes buffered events, and returns the first error of the recording.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.err, r.out.Flush())
}

// Declare writes the first line of a history, which says how to check it.
func (r *Recorder) Declare(d *history.Declaration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = cmp.Or(r.err, d.Write(r.out))
	r.lines++
}

// Fault records the start of an injected fault in the history, and returns its time. A fault ends any
// period in which the checker requires the broker to be up to date. If the broker's contract allows
// it, reads may then be stale, and a purge may take effect after its acknowledgement.
func (r *Recorder) Fault(name, note string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.line(nemesis, "info", name, r.note(note), 0)
	return r.last
}

func (r *Recorder) settled() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Settled++
	r.line(nemesis, "info", "settled", nil, 0)
}

// Fence makes the recorder write fence events to the history. A fence is a deadline for earlier
// requests of unknown outcome: they cannot take effect after it. Call Fence before the first request.
func (r *Recorder) Fence(b target.Fencing) { r.fencer = &fencer{broker: b, inFlight: map[int]int64{}} }

// AllDown records that all nodes of the broker are down, and must be called during that outage. The
// recorder uses outages to establish that writes of unknown outcome can no longer take effect. A
// write that is still in flight could reach a restarted node, so the outage says nothing about it.
// AllDown therefore first waits briefly for such writes to fail.
func (r *Recorder) AllDown() {
	if r.fencer == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for begin := time.Now(); len(r.fencer.inFlight) > 0 && time.Since(begin) < failureDelay; {
		r.mu.Unlock()
		time.Sleep(time.Millisecond)
		r.mu.Lock()
	}
	r.fencer.allDown(r.tick())
}

// invoke records the call of an operation. It must be called before the request is sent.
func (r *Recorder) invoke(o *foreign.Op) {
	value, err := foreign.EncodeAsk(o)
	r.write(o, "invoke", value, err)
}

// complete records the answer, or the error that the client got instead.
func (r *Recorder) complete(o *foreign.Op, failure error) {
	if failure == nil {
		value, err := foreign.EncodeAnswer(&o.Answer)
		r.write(o, "ok", value, err)
		return
	}
	kind := "info"
	if errors.Is(failure, target.ErrNoEffect) || !mutates(o) {
		kind = "fail"
	}
	r.write(o, kind, r.note(failure.Error()), nil)
}

func (r *Recorder) note(text string) []byte {
	if text == "" {
		return nil
	}
	value, _ := json.Marshal(map[string]string{"note": excerpt.Message(r.redact.Replace(text))}) // cannot fail
	return value
}

func (r *Recorder) write(o *foreign.Op, kind string, value []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = cmp.Or(r.err, err)
	acknowledged := kind == "ok" && o.Answer.Code == op.OK
	switch {
	case kind == "invoke":
		r.counts.Operations++
	case kind == "fail":
		r.counts.Failed++
	case kind == "info":
		r.counts.Unknown++
	case IsPurge(o) && acknowledged:
		r.counts.Purges++
	}
	r.line(strconv.Itoa(o.Process), kind, o.F, value, o.Partition)
	if kind == "invoke" {
		o.Call, o.Line = r.last, r.lines
	}
	if r.fencer == nil || !mutates(o) {
		return
	}
	if kind == "invoke" {
		r.fencer.invoked(o)
	} else if before, ok := r.fencer.completed(o, acknowledged, kind == "info", r.last); ok {
		r.counts.Fences++
		r.line(nemesis, "info", "fence", fmt.Appendf(nil, `{"before":%d}`, before), 0)
	}
}

// tick returns the timestamp for a new event: the current time in microseconds, raised if necessary
// so that timestamps strictly increase.
func (r *Recorder) tick() int64 {
	r.last = max(r.last+1, r.Micros(time.Now()))
	return r.last
}

// line writes one event. The process and the value, which may be nil, are JSON.
func (r *Recorder) line(process, kind, f string, value []byte, partition op.Partition) {
	b := append(append(r.out.AvailableBuffer(), `{"process":`...), process...)
	b = append(append(b, `,"type":"`...), kind...)
	b = append(append(append(b, `","f":"`...), f...), '"')
	if value != nil {
		b = append(append(b, `,"value":`...), value...)
	}
	if partition != 0 {
		b = strconv.AppendInt(append(b, `,"partition":`...), int64(partition), 10)
	}
	b = strconv.AppendInt(append(b, `,"time":`...), r.tick(), 10)
	_, _ = r.out.Write(append(b, "}\n"...))
	r.lines++
}

// IsPurge reports whether an operation asks for the removal of messages.
func IsPurge(o *foreign.Op) bool { return o.F == foreign.Purge || o.F == foreign.DeleteRecords }

// mutates reports whether an operation may change the broker's state.
func mutates(o *foreign.Op) bool {
	if o.F == foreign.Poll {
		return o.Ask.AutoCommit || o.Ask.Strategy == op.Next
	}
	return o.F != foreign.GetBookmark && o.F != foreign.ListOffsets
}
