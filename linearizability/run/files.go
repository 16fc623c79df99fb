package run

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
	"purgelab/internal/strictjson"
	"purgelab/internal/textfile"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
)

// Names of the files in a run directory.
const (
	RecordFile  = "run.json"
	HistoryFile = "history.jsonl"
	TraceFile   = "trace.ndjson"
	PlanFile    = "faults.json"
	ScriptFile  = "workload.jsonl"
	// RejectedFile exists only if the specification rejects the trace.
	RejectedFile = "trace-rejected.txt"
)

// Record is the content of run.json: the inputs of a run and its results.
type Record struct {
	Settings Settings          `json:"settings"`
	Versions map[string]string `json:"versions"`
	Replay   string            `json:"replay"` // command that reproduces the verdict
	// Digest is a hash of the history and the trace. The same settings and revision give
	// the same digest.
	Digest     string                `json:"digest"`
	Verdict    verdict.Verdict       `json:"verdict"`
	Results    []verdict.Result      `json:"results"`
	Violations []invariant.Violation `json:"violations,omitempty"`
	Waived     []invariant.Violation `json:"waived,omitempty"`
	// Causes is Result.Causes. It is nil in the record of a release that did not look for causes.
	Causes     map[string]string   `json:"causes"`
	Operations int                 `json:"operations"`
	Steps      uint64              `json:"steps"`
	Millis     int64               `json:"simulatedMilliseconds"`
	Effects    sim.Effects         `json:"effects"`
	Coverage   Coverage            `json:"coverage"`
	Faults     map[faults.Kind]int `json:"faultsInEffect"`
	// Checker names the checkers that decided the history. It is empty if none did.
	Checker string `json:"checker,omitempty"`
	// Replays holds the command for each property that did not pass, if Settings lack a part of
	// it, such as --checker or --spec. ReplayOf returns the command for any property.
	Replays map[string]string `json:"replays,omitempty"`
}

// maxRecordMiB limits the size of run.json.
const maxRecordMiB = 16

// ReadRecord reads the run.json in dir, ignoring fields that this version does not
// know. If the file is missing, the error matches fs.ErrNotExist.
func ReadRecord(dir string) (Record, error) {
	name := filepath.Join(dir, RecordFile)
	text, err := textfile.ReadFile(name, maxRecordMiB)
	if err != nil {
		return Record{}, err
	}
	var rec Record
	if err := strictjson.DecodeOwn(text, &rec); err != nil {
		return Record{}, fmt.Errorf("%s: %w", name, err)
	}
	return rec, nil
}

// behaviourModules are the dependencies whose version can change a run.
var behaviourModules = []string{"go.etcd.io/raft/v3", "github.com/anishathalye/porcupine", "github.com/fxamacker/cbor/v2"}

// Versions returns the revision of this program and the versions of Go and of its main
// dependencies.
func Versions() map[string]string {
	out := map[string]string{"go": runtime.Version(), "purgelab": "unknown"}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return out
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			out["purgelab"] = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				out["modified"] = "true"
			}
		}
	}
	for _, m := range info.Deps {
		for _, name := range behaviourModules {
			if m.Path == name {
				out[name] = m.Version
			}
		}
	}
	return out
}

// WriteHistory writes the history as JSON lines. The contract declaration comes last, so that the
// n-th event is on line n.
func (r *Result) WriteHistory(w io.Writer) error {
	if err := r.writeEvents(w); err != nil {
		return err
	}
	return (&history.Declaration{Semantics: r.CheckOptions().Semantics.Numbering.String()}).Write(w)
}

func (r *Result) writeEvents(w io.Writer) error {
	if r.spill != nil {
		return r.spill.writeHistory(w)
	}
	return history.Write(w, r.History)
}

// WriteTrace writes the trace as NDJSON.
func (r *Result) WriteTrace(w io.Writer) error { return r.writeTrace(w, r.Settings.Replay()) }

func (r *Result) writeTrace(w io.Writer, replay string) error {
	settings, err := json.Marshal(r.Settings)
	if err != nil {
		return err
	}
	lines, events, err := r.traceLines()
	if err != nil {
		return err
	}
	if err := traces.NewWriter(w, traces.Header{
		Version: traces.RequestVersion, PurgeAck: r.Settings.PurgeAck, Sessions: cmp.Or(r.Settings.tuning()["sessions"], sessionTable(&r.Settings)),
		Design: r.Settings.Design, Replicas: r.Settings.Replicas, Partitions: r.Partitions, Variant: r.Settings.Variant,
		Messages: r.Settings.Messages, Bookmarks: r.Settings.Bookmarks, Silent: r.silent(),
		Buffered: r.Settings.tuning()["write-buffer"] > 0, Stores: r.Settings.storeReplicas(), Events: events, Replay: replay, Settings: settings,
	}).Close(); err != nil {
		return err
	}
	if _, err := lines.ReadString('\n'); err != nil {
		return err
	}
	_, err = lines.WriteTo(w)
	return err
}

// TraceLen returns the number of events that WriteTrace writes.
func (r *Result) TraceLen() (int, error) {
	_, events, err := r.traceLines()
	return events, err
}

// traceLines returns a reader of the run's trace as NDJSON, and the number of its events. The
// header line is an empty placeholder, because the real header states the number of events, which
// is known only at the end.
func (r *Result) traceLines() (lines *bufio.Reader, events int, err error) {
	if r.spill != nil {
		return fromStart(r.spill.trace), r.spill.traceLen, nil
	}
	var b bytes.Buffer
	t := traces.NewWriter(&b, traces.Header{Version: traces.RequestVersion})
	for i := range r.Trace {
		t.Observe(r.Trace[i])
	}
	err = endTrace(t)
	return bufio.NewReader(&b), t.Len(), err
}

// endTrace states which writes have had no reply, and flushes t.
func endTrace(t *traces.Writer) error {
	for _, e := range t.Unanswered() {
		t.Observe(e)
	}
	return t.Close()
}

func (r *Result) writeWorkload(w io.Writer) error {
	if r.spill == nil {
		return r.Workload.Write(w)
	}
	_, err := fromStart(r.spill.workload).WriteTo(w)
	return err
}

// silent returns the kinds of disk fault that damaged data in this run without returning an error.
func (r *Result) silent() []string {
	var out []string
	for _, x := range []struct {
		action faultfs.Action
		count  int
	}{
		{faultfs.DropWrite, r.Effects.LostWrites}, {faultfs.Misdirect, r.Effects.Misdirected},
		{faultfs.BitFlip, r.Effects.FlippedWrites + r.Effects.FlippedReads + r.Faults[faults.RotAtRest]}, {faultfs.StaleRead, r.Effects.StaleReads},
	} {
		if x.count > 0 {
			out = append(out, string(x.action))
		}
	}
	return out
}

// Digest hashes the bytes of the history and of the trace. The trace header names
// the plan and workload files, so their paths are replaced by PlanFile and
// ScriptFile: renaming an input does not change the digest. Its replay
// command is reduced to the seed and Settings.Flags, so the checker does not either.
func (r *Result) Digest() (string, error) {
	canonical := *r
	if !slices.Contains(faults.Classes, faults.Class(r.Settings.Faults)) {
		canonical.Settings.Faults = PlanFile
	}
	if r.Settings.Workload != "" {
		canonical.Settings.Workload = ScriptFile
	}
	replay := canonical.Settings.runLine().Flags(canonical.Settings.Flags()...).String()
	h := xxhash.New()
	if err := errors.Join(r.writeEvents(h), canonical.writeTrace(h, replay)); err != nil {
		return "", err
	}
	return fmt.Sprintf("%016x", h.Sum64()), nil
}

// Record summarizes the result for run.json.
func (r *Result) Record() (*Record, error) {
	d, err := r.Digest()
	if err != nil {
		return nil, err
	}
	return &Record{
		Settings: r.Settings, Versions: Versions(), Replay: r.replay(), Digest: d,
		Verdict: r.Verdict, Results: r.Results, Violations: r.Violations, Waived: r.Waived, Causes: r.Causes,
		Operations: r.Ops, Steps: r.Steps, Millis: r.Millis, Effects: r.Effects, Faults: r.Faults,
		Coverage: r.Coverage, Checker: check.DecidedBy(r.Checked), Replays: r.replays(),
	}, nil
}
