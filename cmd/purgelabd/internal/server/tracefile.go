package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"purgelab/impl/meta"
	"purgelab/traces"
)

// TraceFile is a file for Config.Trace that survives a kill of the server: after a restart, the
// server appends to the same trace. While the trace is unfinished, a second file with the added
// suffix ".open" names the node that owns it.
type TraceFile struct {
	*os.File
	// previous is the trace that earlier, killed processes recorded, or nil if the file is new.
	previous *traces.Trace
	owner    traceOwner
}

// traceOwner identifies the node, boot and topic that a trace belongs to. It is stored beside the
// trace file, in PATH.open.
type traceOwner struct {
	Dir    string     `json:"dir"`
	BootID uint64     `json:"boot-id"`
	Topic  meta.Topic `json:"topic"`
}

// OpenTraceFile creates a trace file at path, or opens the one that a killed server process left
// there so that it can be continued. Opening changes no existing file, because the file may belong to
// a node that is still running.
func OpenTraceFile(path string) (*TraceFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	f := &TraceFile{File: file}
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}
	owner, missing := os.ReadFile(path + ".open")
	if missing != nil {
		return nil, err
	}
	if err := json.Unmarshal(owner, &f.owner); err != nil {
		return nil, fmt.Errorf("%s.open: %w", path, err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if !bytes.HasSuffix(text, []byte("\n")) {
		return nil, fmt.Errorf("%s ends inside an event, and cannot be continued", path)
	}
	if f.previous, err = traces.Read(bytes.NewReader(text), path); err != nil {
		return nil, err
	}
	f.File, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	return f, err
}

// Discard removes the file if it is new. It is for a node that has failed to start.
func (f *TraceFile) Discard() {
	if f.previous == nil {
		_ = errors.Join(os.Remove(f.Name()), f.release()) // the caller reports the startup error instead
	}
}

// checkOwner refuses to continue the trace of another node, or one that may have lost events.
func (f *TraceFile) checkOwner(c *Config) error {
	dir, err := filepath.Abs(c.Dir)
	switch {
	case err != nil || f.previous == nil:
		return err
	case f.owner.Dir != dir:
		return fmt.Errorf("trace %s belongs to the node with the data directory %s", f.Name(), f.owner.Dir)
	case f.owner.BootID != c.BootID:
		return fmt.Errorf("trace %s cannot be continued, because the machine has rebooted and events may be lost; name a new file", f.Name())
	}
	return nil
}

// claim marks the trace as unfinished and owned by this node, so that the server can resume it after
// a kill. It writes the node's identity and the traced topic to a file named like the trace file,
// plus the suffix ".open".
func (f *TraceFile) claim(c *Config, topic meta.Topic) error {
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return err
	}
	text, err := json.Marshal(traceOwner{dir, c.BootID, topic})
	if err != nil {
		return err
	}
	return os.WriteFile(f.Name()+".open", text, 0o600)
}

// release records that the trace has ended, so that no later process continues it.
func (f *TraceFile) release() error {
	if err := os.Remove(f.Name() + ".open"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
