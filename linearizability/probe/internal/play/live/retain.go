package live

import (
	"io"
	"maps"
	"os"
	"path/filepath"

	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
)

// maxLogBytes bounds what is kept of one log of a replay. The end is kept.
const maxLogBytes = 256 << 10

// ReadLogs returns the logs of p, and those of the nodes unless that is nil.
func (p *Probe) ReadLogs(nodes *Deployment) play.Logs {
	logs := readLogs(p.LogsDir())
	if nodes != nil {
		maps.Copy(logs, readLogs(nodes.logs))
	}
	for name, text := range logs {
		logs[name] = p.Secrets().Log(name, text)
	}
	return logs
}

// readLogs leaves out what it cannot read, because no verdict depends on a log.
func readLogs(dir string) play.Logs {
	logs := play.Logs{}
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		f, err := os.Open(filepath.Join(dir, entry.Name()))
		if err != nil {
			continue
		}
		_, _ = f.Seek(-maxLogBytes, io.SeekEnd) // fails for a shorter file, which is read whole
		if text, err := io.ReadAll(f); err == nil {
			logs[entry.Name()] = text
		}
		_ = f.Close()
	}
	return logs
}

// Retain keeps the probe's history and the given logs in memory, so that its output directory can be removed.
func (p *Probe) Retain(logs play.Logs) {
	p.logs = p.WithWithheld(logs)
	if p.recorded == nil && p.History != nil {
		p.recorded, _ = os.ReadFile(p.Path(result.HistoryFile)) // the probe has just read that file
	}
}

// Finished returns the recording of a probe that has its verdict. The probe must not change afterwards.
func (p *Probe) Finished() *play.Recording {
	p.Result.Warnings = p.Warnings()
	r := &play.Recording{
		Config: p.Config, Result: p.Result, Topic: play.Topic{Broker: p.Topic.Broker, Profile: p.Topic.Profile, Contract: p.Topic.Contract},
		History: p.History, Partitions: p.Partitions, Played: p.Played, Errors: p.Errors,
		Incomplete: p.Incomplete, Unexplained: p.Unexplained,
		Missed: p.Recording.Missed(), RefusedToStart: p.Recording.Refused(), Overdue: p.Recording.Overdue,
		InSearch: p.InSearch, Alone: p.alone,
		Text: p.recorded, Logs: p.logs, AdapterNotes: p.NotesOfAdapter(),
	}
	if p.Incomplete != nil {
		r.Ending = p.Redact(p.Incomplete)
	}
	return r
}
