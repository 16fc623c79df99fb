// Copy this file into a nested module, and run go test. docs/go.md has its go.mod.
package example

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"purgelab/linearizability/probe/logtest"
)

// TestExample tests a log that keeps its state in one file.
// To see a failure, remove the call of save from DeleteBefore.
func TestExample(t *testing.T) {
	logtest.Test(t, func(t *testing.T) logtest.Log { return openLog(t, t.TempDir()) })
}

// TestExampleCrashes adds kills, power losses and I/O errors. To see a failure, remove an fsync from replaceFile.
// It needs FUSE.
func TestExampleCrashes(t *testing.T) {
	logtest.TestCrashes(t, openLog)
}

func openLog(t *testing.T, dir string) logtest.Log {
	l := &fileLog{path: filepath.Join(dir, "log.json")}
	if err := l.Reopen(); err != nil {
		t.Fatal(err)
	}
	return l
}

type fileLog struct {
	path     string
	Start    int64
	Messages [][]byte
	// broken is the first I/O error. The log then refuses all requests, because it cannot know what the disk has.
	broken error
}

func (l *fileLog) end() int64 { return l.Start + int64(len(l.Messages)) }

func (l *fileLog) Bounds() (start, end int64, err error) { return l.Start, l.end(), l.broken }

func (l *fileLog) Append(messages [][]byte) (int64, error) {
	offset := l.end()
	l.Messages = append(l.Messages, messages...)
	return offset, l.save()
}

func (l *fileLog) Read(offset int64, limit int) ([][]byte, error) {
	if l.broken != nil {
		return nil, l.broken
	}
	if offset < l.Start || offset > l.end() {
		return nil, logtest.ErrOutOfRange
	}
	rest := l.Messages[offset-l.Start:]
	return rest[:min(limit, len(rest))], nil
}

func (l *fileLog) DeleteBefore(offset int64) error {
	if l.broken != nil {
		return l.broken
	}
	if offset > l.end() {
		return logtest.ErrOutOfRange
	}
	if offset > l.Start {
		l.Messages, l.Start = l.Messages[offset-l.Start:], offset
	}
	return l.save()
}

func (l *fileLog) Reopen() error {
	*l = fileLog{path: l.path}
	if err := fsync(filepath.Dir(l.path)); err != nil { // a killed process may have left its rename unsynced
		return err
	}
	text, err := os.ReadFile(l.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return json.Unmarshal(text, l)
}

func (l *fileLog) save() error {
	if l.broken == nil {
		text, _ := json.Marshal(l) // cannot fail
		l.broken = replaceFile(l.path, text)
	}
	return l.broken
}

func replaceFile(path string, text []byte) error {
	if err := os.WriteFile(path+".tmp", text, 0o644); err != nil {
		return err
	}
	if err := fsync(path + ".tmp"); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return fsync(filepath.Dir(path))
}

func fsync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
