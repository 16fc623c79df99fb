package run

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"purgelab/internal/output"
)

// This file writes and clears run directories. Their run.json shows that purgelab wrote the other
// files. Package output keeps the checksums of all.

// ReportFile is the HTML report that commands add to a run directory.
const ReportFile = "report.html"

// Write creates the run directory with run.json, history.jsonl, trace.ndjson, the fault
// plan and the workload. The last two can be edited and passed to --faults and --workload.
// Write replaces an earlier run if CheckDir allows it.
func (r *Result) Write(dir string) error {
	if err := CheckDir(dir); err != nil {
		return err
	}
	return r.replace(dir)
}

// replace writes the run into a directory whose run files may be removed.
func (r *Result) replace(dir string) error {
	rec, err := r.Record()
	if err != nil {
		return err
	}
	if err := ClearDir(dir); err != nil {
		return err
	}
	type file struct {
		name  string
		write func(io.Writer) error
	}
	// run.json comes first, so that a killed command leaves a directory that CheckDir accepts.
	files := []file{
		{RecordFile, func(w io.Writer) error { return writeRecord(w, rec) }},
		{PlanFile, r.Plan.Write},
		{ScriptFile, r.writeWorkload},
		{HistoryFile, r.WriteHistory},
		{TraceFile, r.WriteTrace},
	}
	if r.Rejection != "" {
		files = append(files, file{RejectedFile, output.Bytes(r.Rejection)})
	}
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if r.wasReadFrom(f.name, path) {
			continue
		}
		if err := output.Stream(path, output.Unedited, f.write); err != nil {
			return fmt.Errorf("run: %s: %w", f.name, err)
		}
	}
	return nil
}

// wasReadFrom reports whether the run's plan or workload came from the file to which it would be written.
func (r *Result) wasReadFrom(name, path string) bool {
	return (name == PlanFile || name == ScriptFile) && output.IsInput(path)
}

func writeRecord(w io.Writer, rec *Record) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(rec)
}

// DirFiles lists the files of dir that have the names of a run's files, except for the command's inputs.
// It includes the pages of the Porcupine checker, which only earlier releases wrote.
func DirFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, &output.Error{Err: err}
	}
	fixed := []string{HistoryFile, TraceFile, PlanFile, ScriptFile, RecordFile, RejectedFile, LostWritesFile, ReportFile}
	var files []string
	for _, e := range entries {
		page, _ := filepath.Match("porcupine-p*.html", e.Name())
		if path := filepath.Join(dir, e.Name()); (page || slices.Contains(fixed, e.Name())) && !output.IsInput(path) {
			files = append(files, path)
		}
	}
	return files, nil
}

// CheckDir returns an error if writing a run to dir would replace a file that purgelab did not write,
// or one that was edited since.
func CheckDir(dir string) error {
	files, err := DirFiles(dir)
	if err != nil || len(files) == 0 {
		return err
	}
	stored, err := ReadRecord(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return output.Refuse("%s contains %s but no %s", dir, filepath.Base(files[0]), RecordFile)
	case err != nil:
		return &output.Error{Err: err}
	case stored.Digest == "":
		return output.Refuse("%s is not the record of a run", filepath.Join(dir, RecordFile))
	}
	for _, file := range files {
		kind := output.Unedited
		if filepath.Base(file) == ReportFile {
			kind = output.Page
		}
		if err := output.Check(file, kind); err != nil {
			return err
		}
	}
	return nil
}

// ClearDir removes the DirFiles of dir. The caller has called CheckDir, or has the user's consent.
func ClearDir(dir string) error {
	files, err := DirFiles(dir)
	for _, f := range files {
		err = errors.Join(err, output.Remove(f, output.Claimed))
	}
	return err
}
