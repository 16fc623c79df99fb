package traces_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"purgelab/impl/observe"
)

// corrected marks a kind of mutation that also corrects the event count in the header.
const corrected = ", count corrected"

// prefix is the kind of mutation that leaves a valid prefix of the trace.
const prefix = "end lost" + corrected

// leastNoticed is the percentage of each kind of mutation that must be detected.
var leastNoticed = map[string]int{"field": 95, "event lost" + corrected: 65, "order": 95}

// unnoticed lists the trace mutations that validation may fail to detect, with the reason. A row
// matches by kind of mutation, action and field, where * matches anything. If two events are
// swapped, both actions must match. A row may add a further condition in its field "holds".
var unnoticed = []struct {
	of, actions, fields, why string
	holds                    func(*mutant) bool
}{
	{"field", "*", "t", "only the order of times is checked", nil},
	{"field", "Commit", "term kind key offset count request", "the changed request has the same outcome, and terms only must not decrease", nil},
	{"field", "Commit", "replica", "any replica in that state may be the first to report an op that can wait", nil},
	{"field", "PurgeBegin", "replica", "both replicas lose their disks before the next step", next(observe.PowerLoss)},
	{"field", "Answer", "count", "a poll may return fewer records than exist, from anywhere in range", nil},
	{"field", "Answer", "key offset kind partition", "the result is another valid reply for the replica's offsets and bookmarks", nil},
	{"field", "Reply NoReply", "replica", "any replica may answer a committed op", nil},
	{"field", "Checkpoint Compact", "op replica", "any applied op may be checkpointed, and any checkpointed op compacted", nil},
	{"field", "Reclaim", "gen offset replica", "the file that is named instead is obsolete too", nil},
	{"field", "OfferTransfer StageManifest CommitInstall", "term count kind key", "the specification omits the terms, directories and sizes of a transfer", nil},
	{"field", "ReclaimOld RefuseTransfer", "kind replica", "any reason may be given, by any replica in that state", nil},
	{"field", "Boot Serve StageManifest", "start end gen op incarnation", "the replica applies nothing afterwards", nil},
	{"event lost" + corrected, "Answer", "", "a reply changes no state", nil},
	{"event lost" + corrected, "Checkpoint Compact Reclaim ReclaimOld RefuseTransfer", "", "checkpoints, compaction and reclaiming are optional unless a boot shows them", nil},
	{"event lost" + corrected, "Serve", "", "serving is optional; leading and answering are validated at the group level", nil},
	{"event lost" + corrected, "BecomeLeader", "", "the first leader may lead from the start", (*mutant).first},
	{"event lost" + corrected, "ChangeMembers", "", "another replica reports the same change", (*mutant).reportedTwice},
	{"event lost" + corrected, "OfferTransfer", "", "the same snapshot is offered again", (*mutant).repeated},
	{"event lost" + corrected, "PowerLoss", "", "BeginSequence implies the power loss", next(observe.BeginSequence)},
	{"event lost" + corrected, "StageState CommitInstall CopyState", "", "the next boot implies the step", next(observe.Boot)},
	{"event lost" + corrected, "Materialize Commit Journal PurgeBegin PurgeSwitch PurgeComplete Boot Joined ChangeMembers NewIncarnation StageManifest", "",
		"a crash, or the end of the run, may come before a step is reported", next("", observe.ProcessCrash, observe.PowerLoss)},
	{"field" + ofFsync, "JournalSync", "t op term replica partition incarnation", "every commit still has the fsyncs that it needs", (*mutant).keepsMajorities},
	{"event lost" + corrected + ofFsync, "JournalSync", "", "every commit still has the fsyncs that it needs", (*mutant).keepsMajorities},
	{"order" + ofFsync, "*", "", "the steps keep their order, and every commit its fsyncs", (*mutant).movesNoStep},
	{"order", "*", "", "a reply moves, and the steps keep their order", (*mutant).movesNoStep},
	{prefix, "trace", "", "a prefix of a valid trace is valid", nil},
	{"order", "Answer Reclaim ReclaimOld RefuseTransfer", "", "neither event changes the state, and both report the same state", nil},
}

// next returns a condition that holds if the replica's next action after the mutated event is one of
// the given actions. "" stands for the end of the trace.
func next(some ...observe.Action) func(*mutant) bool {
	return func(m *mutant) bool {
		for _, e := range m.in.said[m.at+1:] {
			if e["replica"] == m.in.said[m.at]["replica"] && e["action"] != string(observe.JournalSync) {
				return slices.Contains(some, observe.Action(fmt.Sprint(e["action"])))
			}
		}
		return slices.Contains(some, "")
	}
}

// first reports whether no earlier event of the trace has the same action as the mutated event.
func (m *mutant) first() bool {
	return !slices.ContainsFunc(m.in.said[1:m.at], func(e map[string]any) bool { return e["action"] == m.in.said[m.at]["action"] })
}

// reportedTwice reports whether another replica has an event with the same action and op.
func (m *mutant) reportedTwice() bool {
	is := m.in.said[m.at]
	return slices.ContainsFunc(m.in.said, func(e map[string]any) bool {
		return e["action"] == is["action"] && e["op"] == is["op"] && e["replica"] != is["replica"]
	})
}

// repeated reports whether a later event has the same action and op.
func (m *mutant) repeated() bool {
	is := m.in.said[m.at]
	return slices.ContainsFunc(m.in.said[m.at+1:], func(e map[string]any) bool { return e["action"] == is["action"] && e["op"] == is["op"] })
}

// why returns the index of the row in the table unnoticed that excuses this mutation, or -1.
func (m *mutant) why() int {
	actions, field, _ := strings.Cut(m.what, ".")
	for i, u := range unnoticed {
		among := func(a string) bool { return u.actions == "*" || slices.Contains(strings.Fields(u.actions), a) }
		if u.of != m.of || slices.ContainsFunc(strings.Split(actions, ", "), func(a string) bool { return !among(a) }) {
			continue
		}
		if u.holds != nil && !u.holds(m) {
			continue
		}
		if field == "" || u.fields == "*" || slices.Contains(strings.Fields(u.fields), field) {
			return i
		}
	}
	return -1
}

// outcomes counts the results of validating mutated traces.
type outcomes struct {
	counts map[string]map[string]int // by kind of change and outcome
	kept   map[string]int            // of those accepted, by kind and why
	used   map[int]bool              // rows of unnoticed that excused one
}

func (o *outcomes) add(t *testing.T, m *mutant, outcome string) {
	if o.counts[m.of] == nil {
		o.counts[m.of] = map[string]int{}
	}
	o.counts[m.of][outcome]++
	switch why := m.why(); {
	case outcome == "undecided":
		t.Errorf("%s: undecided", m.name)
	case outcome == "accepted" && why < 0:
		t.Errorf("%s: accepted, and nothing says why it may be: %s", m.name, m.change)
	case outcome == "accepted":
		if m.of != prefix {
			t.Logf("accepted: %s: %s", m.name, m.change)
		}
		o.used[why] = true
		o.kept[m.of+" | "+unnoticed[why].why]++
	}
}

// caught counts the detected mutations of a kind.
func (o *outcomes) caught(of string) int {
	return o.counts[of]["refused"] + o.counts[of]["incomplete"] + o.counts[of]["rejected"]
}

// total counts all mutations of a kind.
func (o *outcomes) total(of string) (n int) {
	for _, count := range o.counts[of] {
		n += count
	}
	return n
}

// page renders the outcomes as Markdown.
func (o *outcomes) page() string {
	var b strings.Builder
	b.WriteString(`# Trace mutations

Generated by make mutations. Valid traces of every design, including state transfers and new incarnations, are each
changed in one place: a field takes its value from another event, an event is dropped, the end is cut off, or two events
of a replica are swapped. The reader refuses a trace that breaks the schema or the header's event count, so events are
also dropped with the count corrected. A trace in which a write has no outcome is incomplete, and so undecided. TLC validates
the rest.

| mutation | traces | malformed | incomplete | reach TLC | rejected | accepted | detected | detected by TLC |
|---|---|---|---|---|---|---|---|---|
`)
	for _, of := range slices.Sorted(maps.Keys(o.counts)) {
		c := o.counts[of]
		reach := c["rejected"] + c["accepted"]
		all := o.total(of)
		fmt.Fprintf(&b, "| %s | %d | %d | %d | %d | %d | %d | %s | %s |\n", of, all, c["refused"], c["incomplete"], reach, c["rejected"], c["accepted"],
			share(o.caught(of), all), share(c["rejected"], reach))
	}
	b.WriteString("\nOnly the header's event count or a write without an outcome can reveal a lost end, because a prefix of a valid trace is valid.\nThe accepted mutations:\n\n| mutation | why the trace is still valid | traces |\n|---|---|---|\n")
	for _, why := range slices.Sorted(maps.Keys(o.kept)) {
		fmt.Fprintf(&b, "| %s | %d |\n", why, o.kept[why])
	}
	return b.String()
}

// share formats n as a percentage of all.
func share(n, all int) string {
	if all == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f %%", 100*float64(n)/float64(all))
}
