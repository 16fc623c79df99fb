package explain

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/excerpt"
	"purgelab/internal/output"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/play"
)

// Save writes the kind's shortest failure to two empty directories. private gets the files that the log had to open, which
// may hold passwords. dir gets the requests before and after that, and a report. The adapter must have the feature Directory.
func (k *Kind) Save(dir, private string) error {
	sent := k.Shortest.Transcript
	split := decisiveOpen(sent)
	var before, after bytes.Buffer
	disks := 0
	for i, s := range sent {
		requests := &before
		if i >= split {
			requests = &after
		}
		switch {
		case s.Do != adapter.Open:
		case s.Replica == client.Peer:
			s.Dir = "peer"
		case i < split:
			s.Dir = "earlier"
		default:
			disks++
			s.Dir = diskName(disks)
			if err := exportDisk(s.Opened.Disk, filepath.Join(private, s.Dir)); err != nil {
				return err
			}
		}
		if err := json.NewEncoder(requests).Encode(k.Shortest.Plan.Padding().Lengthen(s.Request)); err != nil {
			return err
		}
	}
	report := k.String() + "\n" + strings.Join(instructions(k.Shortest, split, private), "\n") + "\n"
	k.Saved, k.Disks = dir, private
	return errors.Join(
		output.WriteFile(filepath.Join(dir, "before.jsonl"), before.Bytes()),
		output.WriteFile(filepath.Join(dir, "after.jsonl"), after.Bytes()),
		output.WriteFile(filepath.Join(dir, "report.txt"), []byte(report)),
	)
}

func diskName(n int) string {
	if n == 1 {
		return "disk"
	}
	return fmt.Sprint("disk-", n)
}

func exportDisk(disk *powerfs.Snapshot, dir string) error {
	if disk == nil {
		return os.Mkdir(dir, 0o777)
	}
	return disk.Export(dir)
}

// decisiveOpen returns the index of the Open whose disk shows a failure best: the one that has an I/O error, or else the
// last one that follows a fault or a loss. The damage may show only after further restarts. Without a fault, it is the last.
func decisiveOpen(sent []inject.SentRequest) int {
	last, damaged, faulted := 0, -1, false
	for i, s := range sent {
		if s.OpensSubject() {
			if s.FailedCall != "" {
				return i
			}
			if faulted || s.FollowsLoss() {
				damaged = i
			}
			last, faulted = i, false
		}
		faulted = faulted || s.CrashedAt != "" || s.FailedCall != ""
	}
	if damaged >= 0 {
		return damaged
	}
	return last
}

// instructions says how to use the saved files, and what plain files cannot reproduce.
func instructions(f play.Failure, split int, private string) []string {
	lines := []string{
		"The directory " + filepath.Join(private, diskName(1)) + " holds the files that the log had to open after the requests in before.jsonl.",
		"Open a copy of it with your own code, and send the requests in after.jsonl. The last reply shows the failure.",
	}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	after, disks := f.Transcript[split:], 1
	for i, s := range after {
		if i > 0 && s.OpensSubject() {
			disks++
			event := "crash"
			if s.FollowsLoss() {
				event = "power loss"
			}
			add("Line %d of after.jsonl follows a further %s, which has left %s. To test a fix, repeat that %[2]s on your copy instead.", i+1, event, diskName(disks))
		}
		if s.FailedCall != "" {
			add("This failure also needs a live fault: in line %d of after.jsonl, the call %s must fail with EIO.", i+1, excerpt.Message(s.FailedCall))
		}
	}
	if f.Plan.Fault == play.FullDisk {
		add("This failure also needs a full file system, during the requests that the line \"requests\" shows.")
	}
	lost, dropped := culpritOf(f)
	switch {
	case slices.ContainsFunc(f.Transcript[:split], func(s inject.SentRequest) bool { return s.FailedCall != "" }):
		add("An I/O error in before.jsonl has led to these files. A fix that changes what the log writes needs that live fault for its test.")
	case dropped && !lost.InFlight:
		add("These files lack changes of an earlier request. A fix that adds an fsync needs a live power loss for its test.")
	}
	if slices.ContainsFunc(after, func(s inject.SentRequest) bool { return s.Replica == client.Peer || s.Do == adapter.Install }) {
		add("The requests use replica 1. Send it its requests in before.jsonl first, in an empty directory named peer.")
	}
	if f.Plan.Long != "" {
		add("In the files and the requests, the message %s has %d more characters.", excerpt.Message(f.Plan.Long), inject.PagePadding)
	}
	if filled := f.Variant.Filling; filled != nil {
		add("The files and the requests have the log's own offsets, which are %d higher until a purge.", filled.End())
		if filled.IsSaved() && split > 0 {
			add("The requests in before.jsonl begin on a log that already has most of the prefill.")
		}
	}
	return lines
}
