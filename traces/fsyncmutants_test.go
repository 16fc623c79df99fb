package traces_test

import (
	"bytes"
	"slices"

	"purgelab/impl/observe"
	"purgelab/traces"
)

// ofFsync marks a kind of mutation that changes a JournalSync. A commit needs only a majority's reports, and a later report covers
// the earlier ones, so most such mutants are valid traces. They have no share to reach. Instead, each that is accepted must pass keepsMajorities.
const ofFsync = ", of a JournalSync"

// keepsMajorities reports whether each commit that needs a majority's fsyncs still has them in the mutant.
func (m *mutant) keepsMajorities() bool {
	return commitsWithoutFsyncs(m.text) <= commitsWithoutFsyncs(bytes.Join(m.in.lines, []byte("\n")))
}

// commitsWithoutFsyncs counts the commits under a persisted policy that no majority has fsynced. A valid trace can have
// some, because a new incarnation commits its inherited ops again.
func commitsWithoutFsyncs(text []byte) (count int) {
	trace, err := traces.Read(bytes.NewReader(text), "mutant")
	if err != nil {
		return 0
	}
	for i, c := range trace.Lines {
		if c.Action != observe.Commit || !persisted(trace.Header, c.Event) {
			continue
		}
		replicas := map[int]bool{}
		for _, l := range trace.Lines[:i] {
			if l.Action == observe.JournalSync && l.Partition == c.Partition && l.Incarnation == c.Incarnation && l.Op >= c.Op && l.Term >= c.Term {
				replicas[l.Replica] = true
			}
		}
		if len(replicas) <= trace.Header.Replicas/2 {
			count++
		}
	}
	return count
}

func persisted(h traces.Header, commit observe.Event) bool {
	messages, bookmarks := h.Messages != "replicated", h.Bookmarks != "replicated"
	switch kind := commit.Kind; {
	case kind == "append", kind == "advance", commit.Request.Does == observe.Register:
		return messages
	case kind == "store", kind == "delete", commit.Request.Does == observe.Poll:
		return bookmarks
	case kind == "purge":
		return messages || bookmarks
	}
	return messages && bookmarks
}

// movesNoStep reports whether one of two swapped events reports no state, such as a JournalSync or a Reply, and the other has
// passed no step that changes its replica's state. The commits must also keep their majorities.
func (m *mutant) movesNoStep() bool {
	stateless, moved := m.in.said[m.at], m.in.said[m.with]
	if !actionOf(stateless).Stateless() {
		stateless, moved = moved, stateless
	}
	passes := slices.ContainsFunc(m.in.said[m.at+1:m.with], func(e map[string]any) bool {
		return e["replica"] == moved["replica"] && !actionOf(e).Stateless() && actionOf(e) != observe.Answer
	})
	return actionOf(stateless).Stateless() && (!passes || actionOf(moved).Stateless()) && m.keepsMajorities()
}

func actionOf(e map[string]any) observe.Action {
	name, _ := e["action"].(string)
	return observe.Action(name)
}
