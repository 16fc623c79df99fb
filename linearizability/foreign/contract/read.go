package contract

import (
	"cmp"
	"io"
	"strings"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/lifecycle"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// History is a history that was read from one file or merged from several.
type History struct {
	Path    string // the paths of merged files are joined by " + "
	Format  foreign.Format
	Foreign []operation.Op // the operations
	Notes   []NotJudged    // what the reader ignored or skipped
	// Readings says how the reader understood synonyms of field names and other undefined forms.
	Readings []string
	// Declared is the contract that the file names for itself, or nil.
	Declared *history.Declaration
	// Excerpt says which operations the file lacks.
	Excerpt broker.Excerpt
	// Availability describes the failed requests in Foreign. It does not hold for a subset of them.
	Availability foreign.Availability

	source       foreign.Source
	restrictions []foreign.Restriction
	ambiguities  []foreign.Ambiguity
	// kafkaNames and recordKeys are the fields of foreign.Recording.
	kafkaNames, recordKeys bool
	// resolved marks a result of Contract.Resolve. lives holds its partitions that are a life of a topic, and lifeNames
	// the names of those that follow a deletion.
	resolved  bool
	lives     map[op.Partition]*lifecycle.Life
	lifeNames map[op.Partition]string
}

// Load reads one history from a file, or from one file per client; the path "-" is standard
// input. The files share a format and a clock. Equal process ids in different files are
// different clients.
func Load(format foreign.Format, paths ...string) (*History, error) {
	r, err := new(foreign.Reader).ReadFiles(paths, format)
	if err != nil {
		return nil, err
	}
	return newHistory(strings.Join(paths, " + "), r), nil
}

// LoadStream reads an uncompressed history of any format. The name appears in errors.
func LoadStream(name string, in io.Reader) (*History, error) {
	var reader foreign.Reader
	if err := reader.Add(name, foreign.Auto, in); err != nil {
		return nil, err
	}
	r, err := reader.Finish()
	if err != nil {
		return nil, err
	}
	return newHistory(name, r), nil
}

func newHistory(path string, r *foreign.Recording) *History {
	h := &History{Path: path, Format: r.Format, Foreign: r.Ops, Declared: r.Declared, Availability: r.Availability, source: r.Source}
	h.Readings, h.restrictions, h.ambiguities = r.Readings, r.Restrictions, r.Ambiguities
	h.kafkaNames, h.recordKeys = r.KafkaNames, r.RecordKeys
	if r.Declared != nil {
		h.Excerpt = broker.Excerpt(r.Declared.Excerpt)
	}
	for _, n := range r.Notes {
		h.Notes = append(h.Notes, NotJudged{Promise: n.What, Why: n.Why})
	}
	return h
}

// IsKafkas reports whether the history has the names of Kafka's requests, or is that of Jepsen's kafka workload.
func (h *History) IsKafkas() bool { return h.kafkaNames || h.Format == foreign.Jepsen }

// Len returns the number of operations.
func (h *History) Len() int { return len(h.Foreign) }

// Locate converts an operation's Line, which counts through all merged files, to the name of its
// file and the line number in that file.
func (h *History) Locate(line int) (file string, fileLine int) {
	file, fileLine = h.source.Locate(line)
	return cmp.Or(file, h.Path), fileLine
}

// ProcessName returns the name that the history file uses for process p, unescaped.
func (h *History) ProcessName(p int) string { return h.source.ProcessName(p) }

// PartitionName returns the name that the history file uses for partition p, unescaped.
func (h *History) PartitionName(p op.Partition) string {
	return cmp.Or(h.lifeNames[p], h.source.PartitionName(p))
}

// TimeText returns the time of a call or return as the history file writes it.
func (h *History) TimeText(instant int64) string { return h.source.TimeText(instant) }

// WriteWithTimes writes operations as JSON lines. Their call and return times are the timestamps
// that the input history recorded, not the logical times that the checker uses.
// It adds the limits that the history states for the topic of the first operation.
func (h *History) WriteWithTimes(w io.Writer, ops []operation.Op) error {
	if err := h.source.Write(w, ops); err != nil || len(ops) == 0 {
		return err
	}
	return h.source.WriteLimits(w, h.RecordedPartition(ops[0].Partition))
}

// HasLimits reports whether the history states limits for the topic of a partition. They depend on its times.
func (h *History) HasLimits(p op.Partition) bool { return h.source.HasLimits(h.RecordedPartition(p)) }

// TimeUnit returns the unit that the history declares for its numeric times, or "".
func (h *History) TimeUnit() string {
	if h.Declared == nil {
		return ""
	}
	return h.Declared.TimeUnit
}

// Operations returns the history's operations.
func (h *History) Operations() []operation.Op { return h.Foreign }
