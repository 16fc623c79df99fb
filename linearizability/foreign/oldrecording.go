package foreign

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/model/operation"
)

// Earlier releases of purgelab record kafka did not declare their files as recorded, and wrote their omissions and
// errors as comments at the end. This file reads such a recording as if it had today's events.

// oldDecisiveOmissions are the omissions of those releases that prevent a pass.
var oldDecisiveOmissions = []string{"transactions", "compaction", "share groups"}

// tail keeps the last bytes that are written to it.
type tail struct{ text []byte }

// tailBytes has room for all comments of a recording.
const tailBytes = 64 << 10

func (t *tail) Write(b []byte) (int, error) {
	if len(t.text) > 4*tailBytes {
		t.text = append(t.text[:0], t.text[len(t.text)-tailBytes:]...)
	}
	t.text = append(t.text, b[max(len(b)-tailBytes, 0):]...)
	return len(b), nil
}

// watchForComments returns the reader from which a file must be read.
func (r *Reader) watchForComments(in io.Reader) io.Reader {
	if b, buffered := in.(*bufio.Reader); !buffered || !bytes.HasPrefix(head(b), []byte(history.RecordingSignature)) {
		return in
	}
	r.tails = append(r.tails, new(tail))
	return io.TeeReader(in, r.tails[len(r.tails)-1])
}

func (r *Reader) upgradeOldRecording(ops []operation.Op) {
	d := r.declared
	if r.tails == nil || d == nil || d.Recorded {
		return
	}
	d.Recorded = true
	lagged := slices.Contains(d.Allow, "undone-cuts")
	for _, t := range r.tails {
		for line := range strings.Lines(string(t.text)) {
			if o, ok := oldOmission(line); ok {
				r.topicEvents.omissions = append(r.topicEvents.omissions, o)
				lagged = lagged || o.What == "fetches from a replica that lags"
			}
		}
	}
	if !lagged && d.MaxPurgeDelay == "" && slices.ContainsFunc(ops, func(o operation.Op) bool { return o.DeletesTopic() }) {
		d.MaxPurgeDelay = history.DefaultDeletionDelay
	}
}

func oldOmission(line string) (o Omission, ok bool) {
	label, quoted, _ := strings.Cut(line, ": ")
	var text string
	if label != "# error" && label != "# not checked" || json.Unmarshal([]byte(quoted), &text) != nil {
		return o, false
	}
	if label == "# error" {
		return Omission{history.Omission{Why: text, Undecided: true}, true}, true
	}
	o.What, o.Why, _ = strings.Cut(text, ": ")
	o.Undecided = slices.Contains(oldDecisiveOmissions, o.What)
	return o, true
}
