package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/internal/strictjson"
	"purgelab/internal/textfile"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/lostwrite"
)

// maxLostWritesMiB limits the size of run.LostWritesFile.
const maxLostWritesMiB = 1

// WriteLostWrites adds run.LostWritesFile to the directory of a run, unless lost is nil.
func WriteLostWrites(dir string, lost *lostwrite.Report) error {
	if lost == nil {
		return nil
	}
	return output.Write(filepath.Join(dir, run.LostWritesFile), output.Unedited, func(w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(lost)
	})
}

// readLostWrites returns nil if the directory has no run.LostWritesFile.
func readLostWrites(dir string) (*lostwrite.Report, error) {
	name := filepath.Join(dir, run.LostWritesFile)
	text, err := textfile.ReadFile(name, maxLostWritesMiB)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	lost := new(lostwrite.Report)
	if err := strictjson.DecodeOwn(text, lost); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(lost.Dropped) == 0 {
		return nil, fmt.Errorf("%s: names no dropped change", name)
	}
	return lost, nil
}

// lostOnPage converts a report for the failure page.
func lostOnPage(r *lostwrite.Report) *report.LostWrites {
	out := &report.LostWrites{Replica: r.Replica, At: r.At, Event: r.Event(), Trial: r.Trial}
	for _, l := range r.Lines() {
		out.Lines = append(out.Lines, report.LostLine(l))
	}
	for _, c := range r.Dropped {
		out.Writes = append(out.Writes, report.LostWrite{At: c.At, Label: c.Label, Text: c.Text})
	}
	for _, c := range r.Calls {
		call := report.DiskCall{At: c.At, Label: c.Label, Text: c.Text, Dropped: c.Dropped, Omitted: c.Omitted}
		if len(c.Stack) > 0 {
			call.Place = c.Stack[0].String()
		}
		out.Calls = append(out.Calls, call)
	}
	return out
}
