package live

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"purgelab/linearizability/probe/internal/result"
)

// maxLogBytes bounds what is kept of one log of a replay. The end is kept.
const maxLogBytes = 256 << 10

// Logs holds log files and configurations in memory, by name.
type Logs map[string][]byte

// ReadLogs returns the logs in p's output directory, and those of the nodes unless that is nil.
func (p *Probe) ReadLogs(nodes *Deployment) Logs {
	logs := readLogs(p.Path(result.LogsDir))
	if nodes != nil {
		maps.Copy(logs, readLogs(nodes.logs))
	}
	return logs
}

// readLogs leaves out what it cannot read, because no verdict depends on a log.
func readLogs(dir string) Logs {
	logs := Logs{}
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
func (p *Probe) Retain(logs Logs) {
	if p.logs = logs; p.recorded == nil && p.History != nil {
		p.recorded, _ = os.ReadFile(p.Path(result.HistoryFile)) // the probe has just read that file
	}
}

// ReadLog returns one file of the probe's logs.
func (p *Probe) ReadLog(name string) ([]byte, error) {
	if text, ok := p.logs[name]; ok {
		return text, nil
	}
	return os.ReadFile(filepath.Join(p.Path(result.LogsDir), name))
}

// Copy returns a probe that shares everything with p but its result and its warnings.
func (p *Probe) Copy() *Probe {
	c := *p
	p.mu.Lock()
	defer p.mu.Unlock()
	r := *p.Result
	r.Warnings, r.Violations, r.Faults, r.Further = slices.Clip(r.Warnings), slices.Clone(r.Violations), slices.Clip(r.Faults), slices.Clip(r.Further)
	c.Result, c.Topic.probe = &r, &c
	c.Output = &Output{Leftovers: slices.Clip(p.Leftovers), AdapterNotes: slices.Clip(p.AdapterNotes), Owner: p.Owner, log: p.log, secrets: p.secrets, result: &r}
	c.Panicked.Store(p.Panicked.Load())
	return &c
}

// Store gives a probe that has been retained an output directory. It does nothing if that directory exists.
func (p *Probe) Store(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, result.FaultsFile)); err == nil {
		return nil
	}
	p.MoveTo(dir)
	err := result.Claim(dir, false)
	if err != nil {
		return err
	}
	faults := p.Result.Faults
	p.Result.Faults = faults[:0:0]
	for _, e := range faults {
		p.RecordFault(e)
	}
	for name, text := range p.logs {
		err = errors.Join(err, os.WriteFile(filepath.Join(p.Path(result.LogsDir), name), text, 0o644))
	}
	if p.History != nil {
		p.Result.Check = p.checkCommand()
		err = errors.Join(err, os.WriteFile(p.Path(result.HistoryFile), p.recorded, 0o644))
	}
	return err
}

// StoreScript is like Store. It also writes the text of the script file, unless a shrunk script is there, and calls
// describe for the remaining files.
func (p *Probe) StoreScript(dir, text string, describe func(*Probe) error) error {
	err := p.Store(dir)
	if err == nil && p.Result.Reproduction == nil {
		err = os.WriteFile(p.Path(result.ScriptFile), []byte(text), 0o644)
	}
	return cmp.Or(err, describe(p))
}
