package foreign

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/internal/fields"
)

// Note tells the user that a part of a history file was skipped or ignored, and why.
type Note struct{ What, Why string }

// These notes tell the user how often the reader skipped or specially treated something in a history
// file. The first string of each names the subject, and the second is a format for the count.
var (
	emptyFiles      = Note{"empty files", "%d skipped"}
	titleRows       = Note{"title rows", "%d skipped above the header"}
	repeatedHeaders = Note{"repeated headers", "%d skipped"}
	commentedRows   = Note{"commented-out rows", "%d skipped"}
	nemesisRows     = Note{"nemesis rows", "%d skipped"}
	unusedAnswers   = Note{"answers of info and fail operations", "%d ignored"}
	unorderedCalls  = Note{"order within a process", "a call at the time of its process's previous return overlaps that operation (%d of them)"}
	transactions    = Note{"transactions", "transactions are not checked, only their sends and polls (%d in this history)"}
	adminOperations = Note{"administrative operations", "%d skipped"}
	emptyPolls      = Note{"polls without records", "%d skipped: the consumer may not have fetched yet"}
	abortedReads    = Note{"uncommitted polls of failed sends", "%d skipped"}
)

// maxListed limits how many of the input's ignored fields the notes list by name.
const maxListed = 20

type notes struct {
	ignored []string    // at most maxListed+1
	unused  [][2]string // each field or synonym, and a request that has no use for it
	renamed [][2]string // each synonym, and the field that it was read as
	commas  string      // how a table's cells with commas were read
	joined  string      // the fields that together name a log
	// recordKeys is set if the field key has been read as the key of a record.
	recordKeys bool
	order      []Note
	counts     map[Note]int
	// skipped is set by each call of ignore.
	skipped bool
}

func (n *notes) count(kind Note) {
	if n.counts == nil {
		n.counts = map[Note]int{}
	}
	n.counts[kind]++
	if n.counts[kind] == 1 {
		n.order = append(n.order, kind)
	}
}

func (n *notes) ignore(field string) {
	n.skipped = true
	if len(n.ignored) <= maxListed && !slices.Contains(n.ignored, field) {
		n.ignored = append(n.ignored, field)
	}
}

// leaveUnused records that a request has a value in a field for which it has no use.
func (n *notes) leaveUnused(name, f string) {
	n.skipped = true
	if len(n.unused) <= maxListed && !slices.Contains(n.unused, [2]string{name, f}) {
		n.unused = append(n.unused, [2]string{strings.Clone(name), f})
	}
}

func (n *notes) rename(from, to string) {
	if len(n.renamed) <= maxListed && !slices.Contains(n.renamed, [2]string{from, to}) {
		n.renamed = append(n.renamed, [2]string{strings.Clone(from), to})
	}
}

func (n *notes) isRenamed(name string) bool {
	return slices.ContainsFunc(n.renamed, func(pair [2]string) bool { return pair[0] == name })
}

// readings says how the reader understood what the format does not define.
func (n *notes) readings() (out []string) {
	for _, pair := range n.renamed {
		out = append(out, fmt.Sprintf("the field %s as %s", excerpt.Escape(excerpt.Value(pair[0])), pair[1]))
	}
	if n.commas != "" {
		out = append(out, n.commas)
	}
	if n.joined != "" {
		out = append(out, "the fields "+n.joined+" together as the name of a log")
	}
	if n.recordKeys {
		out = append(out, "the field key of a Produce as the record's key")
	}
	return out
}

// ignoredFields names what was not read. A field that other requests use is followed by the request that does not.
func (n *notes) ignoredFields() (listed []string) {
	add := func(name, suffix string) {
		if text := excerpt.Escape(excerpt.Value(name)) + suffix; !slices.Contains(listed, text) {
			listed = append(listed, text)
		}
	}
	isTopic := func(name string) bool { return fields.RoleOf(name) == fields.NamesTopic } // topics.go reads it
	for _, name := range n.ignored {
		if !n.isRenamed(name) && !isTopic(name) {
			add(name, "")
		}
	}
	for _, pair := range n.unused {
		switch name, f := pair[0], pair[1]; {
		case f == nemesis && slices.Contains(n.ignored, name) && !isTopic(name):
		case f == nemesis, n.isRenamed(name), fields.MayMean(name) == 0, fields.Named(name) != 0:
			add(name, " on "+f)
		case !isTopic(name):
			add(name, "")
		}
	}
	if max(len(n.ignored), len(n.unused), len(listed)) > maxListed {
		listed = append(listed[:min(len(listed), maxListed)], "and more")
	}
	return listed
}

func (n *notes) list() []Note {
	var out []Note
	if listed := n.ignoredFields(); listed != nil {
		out = append(out, Note{"ignored fields", strings.Join(listed, ", ")})
	}
	for _, kind := range n.order {
		out = append(out, Note{kind.What, fmt.Sprintf(kind.Why, n.counts[kind])})
	}
	return out
}
