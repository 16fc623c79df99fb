package result

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/internal/cmdline"
	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/fault"
)

// The files of a probe's output directory.
const (
	File        = "probe.json"
	HistoryFile = "history.jsonl"
	ReducedFile = "reduced.jsonl" // only after a violation
	FaultsFile  = "faults.jsonl"
	ReportFile  = "report.html"
	// LogsDir holds the histories of a script's further topics. The logs are in a directory of this name too,
	// which is the same one only if the user shares them.
	LogsDir = "logs"
	// ScriptFile reproduces a violation, and BugFile reports it in the broker's own terms.
	ScriptFile = "script.txt"
	BugFile    = "bug.md"
	// ReplayDir holds the history and the faults of the replay that BugFile and ReportFile describe.
	ReplayDir = "script-replay"
	// FurtherDir has a numbered directory with the script, its replay and its reports for each element of Result.Further.
	FurtherDir = "further-violations"
)

var probeFiles = []string{File, HistoryFile, ReducedFile, ReportFile, LogsDir, ScriptFile, BugFile, ReplayDir, FurtherDir, FaultsFile}

// Claim creates the output directory. It replaces only the files of an earlier
// probe and the page of an earlier search, and only if force is set. That search's scripts stay, because the
// probe may be replaying one.
func Claim(dir string, force bool) error {
	var earlier []string
	for _, name := range probeFiles {
		if !has(dir, name) {
			continue
		}
		if pageOfSearch := name == ReportFile && has(dir, SearchFile); !has(dir, FaultsFile) && !pageOfSearch {
			return fmt.Errorf("--out %s already holds %s, which no probe wrote; choose another directory", dir, name)
		}
		if !force {
			return fmt.Errorf("--out %s holds an earlier probe; choose another directory, or replace it with --force", dir)
		}
		if name == FaultsFile {
			continue // this file marks a probe's directory, and is truncated below
		}
		earlier = append(earlier, filepath.Join(dir, name))
	}
	if err := output.RemoveClaimed(earlier...); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	return output.WriteFile(filepath.Join(dir, FaultsFile), nil)
}

// ClaimLogs creates an empty LogsDir in a claimed directory, or in its private counterpart.
func ClaimLogs(dir string) error {
	logs := filepath.Join(dir, LogsDir)
	if err := output.RemoveClaimed(logs, filepath.Join(dir, ReplayDir), filepath.Join(dir, FurtherDir)); err != nil {
		return err
	}
	return os.MkdirAll(logs, 0o755)
}

// Remove removes the files of a probe, and its directory unless that holds others.
func Remove(dir string) error {
	for _, name := range probeFiles {
		if err := output.RemoveClaimed(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	output.RemoveIfEmpty(dir) // not if the user has put a file there
	return nil
}

func has(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}

// AppendFaults adds events to the FaultsFile of a claimed directory.
func AppendFaults(dir string, events ...fault.Event) error {
	var lines bytes.Buffer
	for _, e := range events {
		if err := json.NewEncoder(&lines).Encode(e); err != nil {
			return err
		}
	}
	return output.Append(filepath.Join(dir, FaultsFile), output.Claimed, lines.Bytes())
}

// CheckCommand returns the command that checks the history in a directory.
func CheckCommand(dir string) string {
	return cmdline.New("check").Args(filepath.Join(dir, HistoryFile)).String()
}
