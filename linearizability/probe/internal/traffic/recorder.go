package traffic

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

// Counts summarize a recording.
type Counts struct {
	Operations int `json:"operations"`
	// Purges counts the acknowledged purge and delete-records requests.
	Purges int `json:"purges"`
	// Failed operations had no effect. Unknown ones may have had one.
	Failed  int `json:"failed"`
	Unknown int `json:"unknown"`
}

// Recorder streams a history as JSON lines. Times are microseconds since its creation and
// rise strictly. It is safe for concurrent use.
type Recorder struct {
	start  time.Time
	redact *strings.Replacer

	mu     sync.Mutex
	out    *bufio.Writer // keeps its first error for Flush
	last   int64
	counts Counts
	err    error
}

// NewRecorder returns a recorder that passes the text of errors through redact.
func NewRecorder(w io.Writer, redact *strings.Replacer) *Recorder {
	return &Recorder{start: time.Now(), redact: redact, out: bufio.NewWriterSize(w, 64<<10)}
}

// Micros converts a time to the clock of the history.
func (r *Recorder) Micros(t time.Time) int64 { return t.Sub(r.start).Microseconds() }

// Counts returns the counts so far.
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

// invoke must be called before the request is sent.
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
	value, err := json.Marshal(map[string]string{"note": excerpt.Message(r.redact.Replace(failure.Error()))})
	r.write(o, kind, value, err)
}

func (r *Recorder) write(o *foreign.Op, kind string, value []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
	}
	switch {
	case kind == "invoke":
		r.counts.Operations++
	case kind == "fail":
		r.counts.Failed++
	case kind == "info":
		r.counts.Unknown++
	case IsPurge(o) && o.Answer.Code == op.OK:
		r.counts.Purges++
	}
	r.last = max(r.last+1, r.Micros(time.Now()))
	b := append(r.out.AvailableBuffer(), `{"process":`...)
	b = strconv.AppendInt(b, int64(o.Process), 10)
	b = append(append(b, `,"type":"`...), kind...)
	b = append(append(b, `","f":"`...), o.F...)
	b = append(append(b, `","value":`...), value...)
	b = strconv.AppendInt(append(b, `,"time":`...), r.last, 10)
	_, _ = r.out.Write(append(b, "}\n"...))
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
