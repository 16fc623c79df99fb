package logtest_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"purgelab/linearizability/probe/logtest"
)

// TestExample tests a log that keeps its state in one file. Run it with
//
//	go test -v -run Example purgelab/linearizability/probe/logtest
//
// To see a failure, remove the call of save from DeleteBefore. logtest.TestCrashes fails this log as it is,
// because save overwrites its file in place, and does not fsync.
func TestExample(t *testing.T) {
	logtest.Test(t, func(t *testing.T) logtest.Log {
		l := &fileLog{path: filepath.Join(t.TempDir(), "log.json")}
		if err := l.save(); err != nil {
			t.Fatal(err)
		}
		return l
	})
}

type fileLog struct {
	path     string
	Start    int64
	Messages [][]byte
}

func (l *fileLog) end() int64 { return l.Start + int64(len(l.Messages)) }

func (l *fileLog) Bounds() (start, end int64, err error) { return l.Start, l.end(), nil }

func (l *fileLog) Append(messages [][]byte) (int64, error) {
	offset := l.end()
	l.Messages = append(l.Messages, messages...)
	return offset, l.save()
}

func (l *fileLog) Read(offset int64, limit int) ([][]byte, error) {
	if offset < l.Start || offset > l.end() {
		return nil, logtest.ErrOutOfRange
	}
	rest := l.Messages[offset-l.Start:]
	return rest[:min(limit, len(rest))], nil
}

func (l *fileLog) DeleteBefore(offset int64) error {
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
	text, err := os.ReadFile(l.path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, l)
}

func (l *fileLog) save() error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return os.WriteFile(l.path, text, 0o644)
}
