package traffic

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"maps"
	"math"
	"sync"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/internal/secrets"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// failureDelay is how long the recorder waits for requests in flight to fail once all of the broker's
// nodes are down.
const failureDelay = 100 * time.Millisecond

// maxFailures bounds the errors that the recorder keeps for a bug report.
const maxFailures = 10_000

// unsettled names the event that ends a settled period without a fault.
const unsettled = "unsettled"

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
	redact secrets.Replacer

	mu        sync.Mutex
	out       *bufio.Writer // keeps its first error for Flush
	spool     *spool
	last      int64
	lines     int
	writes    int // the requests that may change the broker's state
	counts    Counts
	emptyPoll time.Duration
	fencer    *fencer // nil if the history gets no fences
	err       error
	// faults counts the faults so far. faultFree is set if a fault-free period has begun since the latest.
	faults    int
	faultFree bool
	// failures holds the errors of the first maxFailures failed operations, by their line.
	failures map[int]string
	// unsureCut is the highest cutoff among the current topic's deletions that got no reply. timedOutCut is that among
	// the ones that timed out, which may also reach a later topic.
	unsureCut, timedOutCut int64
}

// NewRecorder returns a recorder that passes the text of errors through redact.
func NewRecorder(w io.Writer, redact secrets.Replacer) *Recorder {
	s := &spool{out: w}
	return &Recorder{start: time.Now(), redact: redact, spool: s, out: bufio.NewWriterSize(s, 8<<10), failures: map[int]string{}}
}

// Micros converts a time to the clock of the history.
func (r *Recorder) Micros(t time.Time) int64 { return t.Sub(r.start).Microseconds() }

// Counts returns the numbers of operations and other events recorded so far.
func (r *Recorder) Counts() Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts
}

// EmptyPoll returns the shortest duration of an empty poll, or 0. It shows how long the broker waits for new messages.
func (r *Recorder) EmptyPoll() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.emptyPoll
}

// Failures returns the errors that operations have got in place of a reply, by their line in the history.
func (r *Recorder) Failures() map[int]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.failures)
}

// Flush writes buffered events, and returns the first error of the recording.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.err, r.out.Flush())
}

// Declare writes the first line of a history, which says how to check it. It adds the recorder's own conventions
// for times and bookmarks.
func (r *Recorder) Declare(d *history.Declaration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	declared := *d
	declared.TimeUnit, declared.Commits = "us", cmp.Or(d.Commits, contract.LastRead)
	r.err = cmp.Or(r.err, declared.Write(r.out))
	r.lines++
}

// Fault records the start of an injected fault in the history, and returns its time. A fault ends any
// period in which the checker requires the broker to be up to date. If the broker's contract allows
// it, reads may then be stale, and a purge may take effect after its acknowledgement.
func (r *Recorder) Fault(name, note string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name != unsettled {
		r.faults, r.faultFree = r.faults+1, false
	}
	r.nemesis(name, jsonl.NoteValue(r.note(note)))
	return r.last
}

// FaultFree records that no fault is active until the next call of Fault.
func (r *Recorder) FaultFree() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faultFree = true
	r.nemesis("fault-free", nil)
}

// Faults returns the number of faults so far, and whether the history is in a fault-free period.
func (r *Recorder) Faults() (n int, faultFree bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faults, r.faultFree
}

func (r *Recorder) settled() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Settled, r.faultFree = r.counts.Settled+1, true
	r.nemesis("settled", nil)
}

// Fence makes the recorder write fence events to the history. A fence is a deadline for earlier
// requests of unknown outcome: they cannot take effect after it. Call Fence before the first request.
func (r *Recorder) Fence(b adapter.Fencing) { r.fencer = &fencer{broker: b, inFlight: map[int]int64{}} }

// fenceAll records that no earlier request of unknown outcome may take effect from now on.
func (r *Recorder) fenceAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timedOutCut = 0
	r.nemesis("fence", jsonl.FenceValue(r.tick()))
}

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
func (r *Recorder) invoke(o *operation.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Operations++
	if o.Writes() {
		r.writes++
	}
	if o.F == operation.RecreateTopic {
		r.unsureCut = r.timedOutCut
	}
	r.write(jsonl.AppendInvocation(r.out.AvailableBuffer(), o, r.now()))
	if o.Call, o.Line = r.last, r.lines; r.fencer != nil && o.Writes() {
		r.fencer.invoked(o)
	}
}

// complete records the answer, or the error that the client got instead.
func (r *Recorder) complete(o *operation.Op, failure error) {
	end := jsonl.Completion{Type: jsonl.OK, Answer: &o.Answer, Again: o.Again}
	if failure != nil {
		if end = (jsonl.Completion{Type: jsonl.Info, Note: r.note(failure.Error())}); errors.Is(failure, adapter.ErrNoEffect) || !o.Writes() {
			end.Type = jsonl.Fail
		}
		if adapter.IsReply(failure) {
			end.Note, end.ErrorReply = "", end.Note
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if end.Note != "" && len(r.failures) < maxFailures {
		r.failures[o.Line] = end.Note
	}
	if failure == nil && o.F == operation.Poll && o.Answer.Code == op.OK && len(o.Answer.Records) == 0 {
		took := time.Since(r.start) - time.Duration(o.Call)*time.Microsecond
		r.emptyPoll = min(cmp.Or(r.emptyPoll, took), took)
	}
	acknowledged := end.Type == jsonl.OK && o.Answer.Code == op.OK
	switch {
	case end.Type == jsonl.Fail:
		r.counts.Failed++
	case end.Type == jsonl.Info:
		r.counts.Unknown++
		if o.Removes() {
			r.unsureCut = max(r.unsureCut, cutoffOf(o))
		}
		if o.Removes() && IsTimeout(failure) {
			r.timedOutCut = max(r.timedOutCut, cutoffOf(o))
		}
	case o.Removes() && acknowledged:
		r.counts.Purges++
	}
	r.write(jsonl.AppendCompletion(r.out.AvailableBuffer(), o, end, r.now()))
	if r.fencer == nil || !o.Writes() {
		return
	}
	if before, ok := r.fencer.completed(o, acknowledged, end.Type == jsonl.Info, r.last); ok {
		r.counts.Fences++
		r.nemesis("fence", jsonl.FenceValue(before))
	}
}

// cutoffOf returns the offset below which a deletion may remove messages. A deletion of everything takes the
// end of the log at the time when it applies, which may be any time if it got no reply.
func cutoffOf(deletion *operation.Op) int64 {
	if at := deletion.Ask.At; at != nil && at.Offset != -1 {
		return at.Offset
	}
	return math.MaxInt64
}

// unsureCutoff returns the offset below which a deletion of unknown outcome may have removed messages, or 0.
func (r *Recorder) unsureCutoff() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unsureCut
}

func (r *Recorder) note(text string) string { return excerpt.Message(r.redact.Replace(text)) }

// tick returns the timestamp for a new event: the current time in microseconds, raised if necessary
// so that timestamps strictly increase.
func (r *Recorder) tick() int64 {
	r.last = max(r.last+1, r.Micros(time.Now()))
	return r.last
}

func (r *Recorder) now() jsonl.Time { return jsonl.Time{Number: r.tick()} }

// nemesis writes an event that is not a client operation. The value is JSON, or nil.
func (r *Recorder) nemesis(f string, value []byte) {
	r.write(jsonl.AppendNemesis(r.out.AvailableBuffer(), f, value, r.now()))
}

func (r *Recorder) write(line []byte) {
	_, _ = r.out.Write(line)
	r.lines++
}
