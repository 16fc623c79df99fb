package run

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/workload"
	"purgelab/model/operation"
	"purgelab/traces"
)

// LongOps is the number of operations above which Stream keeps a run's records on disk.
const LongOps = 50_000

// Stream simulates and checks one run as Run does, but uses less memory. If the run has more than
// LongOps operations, it writes the history, the trace and the workload to temporary files in dir,
// or in the system's directory if dir is empty. History, Trace and Workload of the result are then
// empty, and its methods read the files. The caller must close the result.
func Stream(ctx context.Context, s Settings, dir string) (*Result, error) {
	if err := s.Draw(); err != nil {
		return nil, err
	}
	if s.Ops <= LongOps {
		return Run(ctx, s)
	}
	return stream(ctx, s, dir)
}

func stream(ctx context.Context, s Settings, dir string) (*Result, error) {
	sp := &spill{}
	for _, f := range []**os.File{&sp.history, &sp.trace, &sp.workload} {
		var err error
		if *f, err = os.CreateTemp(dir, ".purgelab-*"); err != nil {
			return nil, errors.Join(fmt.Errorf("run: %w", err), sp.close())
		}
		os.Remove((*f).Name()) // unlink now, if the OS allows, so a killed run leaves no file
	}
	sp.events = traces.NewWriter(sp.trace, traces.Header{Version: traces.RequestVersion})
	m, err := simulateTo(ctx, &s, nil, sp)
	if err != nil {
		return nil, errors.Join(err, sp.close())
	}
	return m.evaluate(ctx), nil
}

// Close releases the temporary files of Stream.
func (r *Result) Close() error {
	if r.spill == nil {
		return nil
	}
	return r.spill.close()
}

// spill holds the temporary files with the history, the trace and the workload of a long run.
type spill struct {
	history, trace, workload *os.File

	events *traces.Writer // writes to trace, with an empty header; nil after finish
	err    error

	// Set by finish.
	traceLen     int
	writeHistory func(io.Writer) error
}

// drainAt is how many trace events gather in memory before drain writes them.
const drainAt = 4096

// drain frees memory during a long simulation, by moving its trace events and generated requests to
// temporary files. It does so only once the trace has at least the given number of events. It reports
// whether all writes have succeeded so far.
func (sp *spill) drain(m *simulation, events int) bool {
	if len(m.trace.events) >= events && sp.err == nil {
		for i := range m.trace.events {
			sp.events.Observe(m.trace.events[i])
		}
		steps := workload.Script{Steps: m.script.steps}
		sp.err = errors.Join(sp.events.Close(), steps.Write(sp.workload), m.script.rec.SpillError())
		m.trace.events, m.script.steps = m.trace.events[:0], m.script.steps[:0]
	}
	return sp.err == nil
}

// finish completes the temporary files of a long run, and makes r read its history, trace and
// workload from them.
func (sp *spill) finish(m *simulation, r *Result) error {
	if sp.drain(m, 0) {
		sp.writeHistory, sp.err = m.script.rec.Spilled()
		sp.err = errors.Join(sp.err, endTrace(sp.events))
	}
	if sp.err != nil {
		return fmt.Errorf("run: temporary file: %w", sp.err)
	}
	sp.traceLen, sp.events = sp.events.Len(), nil
	r.History, r.Trace, r.Workload, r.spill = nil, nil, &workload.Script{}, sp
	return nil
}

// operations loads the client history from the temporary files to which a long simulation wrote it,
// for the linearizability checker.
func (sp *spill) operations() ([]operation.Op, error) {
	runtime.GC() // the history takes the place of the simulation, which is unreachable now
	in, out := io.Pipe()
	defer in.Close()
	go func() { out.CloseWithError(sp.writeHistory(out)) }()
	var reader foreign.Reader
	if err := reader.Add(HistoryFile, foreign.Purgelab, in); err != nil {
		return nil, err
	}
	recording, err := reader.Finish()
	if err != nil {
		return nil, err
	}
	return recording.Ops, nil
}

func fromStart(f *os.File) *bufio.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(f, 0, math.MaxInt64), 64<<10)
}

func (sp *spill) close() (err error) {
	for _, f := range []*os.File{sp.history, sp.trace, sp.workload} {
		if f != nil {
			err = errors.Join(err, f.Close())
			os.Remove(f.Name())
		}
	}
	return err
}
