package kafkarecord

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"

	"purgelab/internal/output"
	"purgelab/linearizability/history"
)

const (
	signature = history.RecordingSignature
	// contractBytes is the length of the second line, which is overwritten at the end.
	contractBytes = 320
	// flushBytes is the size from which the buffer is written.
	flushBytes = 256 << 10
)

// historyFile writes JSON lines, and only whole ones. They are not sorted by time.
type historyFile struct {
	file   *output.File
	buffer []byte
	err    error // the first
}

var recordingKind = output.Beginning("a recording", regexp.QuoteMeta(signature)).WithoutChecksum()

// checkReplaceable returns an error unless the path is free, or has an empty file. A race cannot be recorded again,
// so only force gives up an earlier recording.
func checkReplaceable(path string, force bool) error {
	info, absent := os.Stat(path)
	if absent == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	if err := output.Check(path, recordingKind); err != nil {
		return err
	}
	if absent == nil && info.Size() > 0 && !force {
		return output.Refuse("%s holds an earlier recording; choose another file, or replace it with --force", path)
	}
	return nil
}

// createHistory begins a history. Until it is closed it declares itself an excerpt, because it lacks the open requests.
func createHistory(path string, force bool) (*historyFile, error) {
	if err := checkReplaceable(path, force); err != nil { // another recorder may have begun since the first check
		return nil, err
	}
	file, err := output.Create(path, recordingKind)
	if err != nil {
		return nil, err
	}
	h := &historyFile{file: file, buffer: append([]byte(signature), contractLine(history.Declaration{Excerpt: "sparse"})...)}
	h.flush()
	if h.err != nil {
		return nil, errors.Join(h.err, file.Close())
	}
	return h, nil
}

func contractLine(d history.Declaration) []byte {
	var line bytes.Buffer
	d.Semantics, d.TimeUnit, d.Recorded = "kafka", "us", true
	_ = d.Write(&line) // a Buffer cannot fail
	return fmt.Appendf(nil, "%-*s\n", contractBytes-1, bytes.TrimSpace(line.Bytes()))
}

func (h *historyFile) event(process int, kind string, o *operation, value fields, time int64) {
	b := strconv.AppendInt(append(h.buffer, `{"process":`...), int64(process), 10)
	b = append(append(b, `,"type":"`...), kind...)
	b = append(append(b, `","f":"`...), o.key.Name()...)
	b = strconv.AppendInt(append(b, `","time":`...), time, 10)
	b = append(append(b, ','), o.partition.label...)
	if len(value) > 0 {
		b = append(append(append(b, `,"value":{`...), value...), '}')
	}
	h.buffer = append(b, "}\n"...)
	if len(h.buffer) >= flushBytes {
		h.flush()
	}
}

func (h *historyFile) flush() {
	if h.err == nil && len(h.buffer) > 0 {
		_, h.err = h.file.Write(h.buffer)
	}
	h.buffer = h.buffer[:0]
}

// close completes the history with its last events.
func (h *historyFile) close(d history.Declaration, faultFree bool, events []byte) error {
	if faultFree {
		h.buffer = append(h.buffer, `{"process":"nemesis","type":"info","f":"fault-free","time":0}`+"\n"...)
	}
	h.buffer = append(h.buffer, events...)
	h.flush()
	if h.err == nil {
		_, h.err = h.file.WriteAt(contractLine(d), int64(len(signature)))
	}
	if err := cmp.Or(h.err, h.file.Close()); err != nil {
		return fmt.Errorf("the history is incomplete: %w", err)
	}
	return nil
}
