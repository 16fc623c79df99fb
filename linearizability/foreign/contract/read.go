package contract

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// History is a history that was read from one file or merged from several.
// Exactly one of Ours and Foreign is set.
type History struct {
	Path    string
	Format  foreign.Format
	Ours    []history.Op
	Foreign []foreign.Op
	Notes   []NotJudged // what the reader ignored or skipped
}

// Len is the number of its operations.
func (h *History) Len() int { return len(h.Ours) + len(h.Foreign) }

// Locate maps the Line of an operation to its file and the line in that file.
func (h *History) Locate(line int) (file string, fileLine int) { return h.Path, line }

// ProcessName is a process as the file names it.
func (h *History) ProcessName(p int) string { return strconv.Itoa(p) }

// PartitionName is a partition as the file names it.
func (h *History) PartitionName(p op.Partition) string { return fmt.Sprint(p) }

// TimeText is the time of a call or return as the file has it.
func (h *History) TimeText(instant int64) string { return fmt.Sprint(instant) }

func (h *History) delayed(by string) (func(instant int64) int64, error) {
	d, err := strconv.ParseInt(by, 10, 64)
	return func(instant int64) int64 { return instant + min(d, history.Never-instant) }, err
}

func (h *History) operations() ([]foreign.Op, error) {
	if h.Ours == nil {
		return h.Foreign, nil
	}
	return foreign.FromNative(h.Path, h.Ours)
}

// ReadMerged reads one history from one file per client.
func (c *Contract) ReadMerged(paths []string, format foreign.Format) (*History, error) {
	if len(paths) != 1 {
		return nil, errors.ErrUnsupported
	}
	return c.Read(paths[0], format)
}

// Read reads a history file; the path "-" is standard input.
func (c *Contract) Read(path string, format foreign.Format) (*History, error) {
	name := path
	if path == "-" {
		name = "/dev/stdin"
	}
	f, err := history.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	found, r := foreign.Detect(bytes.NewReader(text))
	if format == foreign.Auto {
		format = found
	}
	h := &History{Path: path, Format: format}
	if format == foreign.Purgelab && (c.Name == "restart" || c.Name == "continue") {
		h.Ours, err = history.ReadOps(path, bytes.NewReader(text))
		if err == nil && !slices.ContainsFunc(h.Ours, func(o history.Op) bool { return o.Partial }) {
			return h, nil
		}
	}
	h.Foreign, err = foreign.Read(path, format, r)
	if err != nil && h.Ours != nil {
		return h, nil
	}
	h.Ours = nil
	return h, err
}
