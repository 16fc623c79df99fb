package traces

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"purgelab/impl/observe"
)

// Shown is one row of the trace coverage table. It counts how often the traces contain one action of
// the TLA+ specification, or one notable combination of events, such as a crash during a purge.
type Shown struct {
	Design string `json:"design"`
	What   string `json:"what"` // an action such as Ordered!PurgeBegin, or a situation
	Count  int    `json:"count"`
	First  string `json:"first,omitempty"` // the seed or file of the first trace that contains it
	Trace  string `json:"trace,omitempty"` // the name of that trace
	// Never, if not empty, says why no trace can contain it.
	Never string `json:"never,omitempty"`
	// Held, if not empty, says what the action's events are checked against in place of the action.
	Held string `json:"held,omitempty"`
}

// Missed reports whether this row of the coverage table is a gap: no trace contained the action or
// combination of events that the row counts, although a trace could.
func (s *Shown) Missed() bool { return s.Count == 0 && s.Never == "" }

// groupReads is a note in the trace coverage table. It explains why the read actions of the
// single-replica specifications are never counted: reads are validated only for the whole group.
const groupReads = "reads are validated at the group level"

// Notes in the trace coverage table. They explain why some TLA+ actions never appear in traces:
// those of the metadata plane, and those that propose or drop uncommitted log entries.
const (
	noPlane  = "traces do not record the metadata plane"
	noLeader = "traces do not record proposals or dropped entries"
)

// Notes in the trace coverage table. They explain why some TLA+ actions of a snapshot transfer have
// no trace step of their own: refusing a transfer, and receiving or syncing a chunk.
const (
	refuses = "it changes no state and is counted as a situation"
	staged  = "included in the StageState that follows"
)

// cleanup is the note for the actions with which the variant in-place empties its directory.
const cleanup = "included in the PurgeSwitch that follows"

// untraced gives, for each action of the specification that never appears in a trace, the reason
// why.
var untraced = map[string]string{
	"Advance!ListOffsets":            groupReads,
	"Ordered!Answer":                 groupReads,
	"Ordered!Unlink":                 cleanup,
	"Ordered!SyncDir":                cleanup,
	"Ordered!SyncFails":              "reported as the PowerLoss that must follow",
	"OrderedGroup!RequestPurge":      noPlane,
	"OrderedGroup!Reconcile":         noLeader,
	"ResetRecord!Cut":                "included in the Journal event that overwrites the truncated ops",
	"ResetRecord!DropFloor":          "happens before the first boot of a sequence",
	"ResetRecord!Recreate":           "a recreated partition has a new partition number",
	"ResetRecordGroup!Propose":       noLeader,
	"ResetRecordGroup!Receive":       noLeader,
	"ResetRecordGroup!StoreProgress": "client state is checked in the history",
	"Transfer!RefuseTransfer":        refuses,
	"TransferReset!CommitElsewhere":  "skipped ops are included in the snapshot offer",
	"TransferReset!RefuseTransfer":   refuses,
	"TransferReset!StageChunk":       staged,
	"TransferReset!SyncPiece":        staged,
	"Transfer!StageChunk":            staged,
	"Transfer!SyncPiece":             staged,
	"TransferGroup!RefuseTransfer":   refuses,
	"TransferGroup!StageChunk":       staged,
	"TransferGroup!Compact":          "validated at the local level",
	"TransferGroup!DropOffer":        "an unused offer produces no event",
}

// renamedActions lists the trace events whose TLA+ action has a different name, because that action
// combines several steps. It maps a TLA+ module and an event's name to the action's name.
var renamedActions = map[string]map[observe.Action]string{
	"ResetRecordGroup": {Materialize: "Apply", Filtered: "Apply", ResetRecord: "PurgeLocally"},
}

// Cover counts the actions and situations (combinations of events that matter to a purge) in
// traces. actions lists the specification's actions by module. For each design that has a trace,
// the result has a row for every action, followed by a row for every situation.
func Cover(list []*Trace, actions map[string][]string) []Shown {
	c := cover{at: map[string]int{}}
	for _, d := range designs {
		if !slices.ContainsFunc(list, func(t *Trace) bool { return t.Header.Design == d.name }) {
			continue
		}
		for _, j := range []*traceModule{&d.local, &d.group} {
			if d == &advance && j.level == Group {
				continue // its actions are a subset of ordered's
			}
			for _, m := range []string{j.spec, j.transfer} {
				for _, a := range actions[m] {
					name := m + "!" + a
					r := c.row(d, name)
					r.Never, r.Held = untraced[name], weakerRules[j.root][observe.Action(a)]
				}
			}
		}
		for _, s := range situations {
			if why, ok := s.in(d); ok {
				c.row(d, s.name).Never = why
			}
		}
	}
	for _, t := range list {
		c.trace(t)
	}
	return c.rows
}

type cover struct {
	rows []Shown
	at   map[string]int // design and name -> index in rows
}

func (c *cover) row(d *design, what string) *Shown {
	key := d.name + " " + what
	i, ok := c.at[key]
	if !ok {
		i = len(c.rows)
		c.at[key] = i
		c.rows = append(c.rows, Shown{Design: d.name, What: what})
	}
	return &c.rows[i]
}

// saw records in the trace coverage table that trace t contains a TLA+ action or a notable combination
// of events. The parameter "what" names the row to increment. An unknown name is ignored.
func (c *cover) saw(d *design, t *Trace, what string) {
	if i, ok := c.at[d.name+" "+what]; ok {
		r := &c.rows[i]
		r.Count++
		r.First, r.Trace = cmp.Or(r.First, t.origin()), cmp.Or(r.Trace, t.Name)
	}
}

// origin returns the seed of the trace's run, or else the trace's name.
func (t *Trace) origin() string {
	var s struct{ Seed *uint64 }
	if json.Unmarshal(t.Header.Settings, &s) == nil && s.Seed != nil {
		return fmt.Sprintf("seed %d", *s.Seed)
	}
	return t.Name
}

func (c *cover) trace(t *Trace) {
	d := findDesign(t.Header.Design)
	for _, what := range situationsIn(t) {
		c.saw(d, t, what)
	}
	for _, j := range d.jobs(t) {
		if j.piece.Level == Local {
			for _, what := range crashesIn(j.steps) {
				c.saw(d, t, what)
			}
		}
		for i := range j.steps {
			if name, ok := j.steps[i].action(j.module); ok {
				c.saw(d, t, name)
			}
		}
	}
}

// transferActions are the actions that the specification's transfer modules define.
var transferActions = []observe.Action{Compact, OfferTransfer, RefuseTransfer, StageManifest, StageState, CommitInstall, DropTransfer, CommitElsewhere}

// action returns the name of the TLA+ action that a trace step corresponds to, as Module!Action. It
// returns false if the design's specification has no action for the step.
func (s *step) action(j *traceModule) (string, bool) {
	switch {
	case s.ended, s.Action == NewIncarnation && !s.inferred, s.Action == observe.Discard:
		return "", false
	case j.level == Local && (s.Action == Answer || s.Action == RefuseTransfer || s.Action == OfferTransfer):
		return "", false // only the reported state is checked here
	case j == &ordered.local && s.Action == Reclaim && s.Generation == 0 && s.Offset > 0:
		return "", false // Ordered does not model the removal of segments below the start
	}
	if slices.Contains(transferActions, s.Action) {
		return j.transfer + "!" + string(s.Action), true
	}
	name := string(s.Action)
	if n, ok := renamedActions[j.spec][s.Action]; ok {
		name = n
	}
	return j.spec + "!" + name, true
}
