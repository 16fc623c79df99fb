package traces

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/traces/tlc"
)

// specState reads values from a state that TLC printed. A missing value reads as "" or -1.
type specState struct{ state tlc.Value }

func (f specState) text(path ...string) string {
	v := f.state
	for _, p := range path {
		next, ok := v.Field(p)
		if !ok {
			return ""
		}
		v = next
	}
	return strings.Trim(v.String(), `"`)
}

// op describes a log entry in words, such as "an append of 2", to explain why TLC rejected a trace.
// The parameter "path" names the field of the TLC state f that holds the entry.
func (f specState) op(path string) string {
	v, _ := f.state.Field(path)
	o := specState{v}
	return opText(o.text("k"), o.text("key"), o.number("n"), o.number("o"), o.number("g"))
}

func opText(kind, key string, count, offset, gen int64) string {
	switch kind {
	case "none":
		return "nothing"
	case "other":
		return "an op without effect"
	case "append":
		return fmt.Sprintf("an append of %d", count)
	case "store":
		return fmt.Sprintf("a store of %s at offset %d", key, offset)
	case "delete":
		return "a delete of " + key
	case "advance":
		return fmt.Sprintf("an advance to offset %d", offset)
	case "poll":
		return "a poll by " + key
	case "register":
		return "a registration"
	case "purge", "settle":
		return fmt.Sprintf("a %s of generation %d", kind, gen)
	}
	return kind
}

func (f specState) number(path ...string) int64 {
	n, err := strconv.ParseInt(f.text(path...), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// explain describes in one line why a step is rejected in a state. It only puts the result of TLC
// into words, and never changes it.
func (j *traceModule) explain(s step, state tlc.Value) string {
	if s.Action == Reply {
		return replyReason(s, specState{state})
	}
	why := cmp.Or(journalReason(s, specState{state}), decisionReason(s, specState{state}))
	if why == "" {
		why = j.reason(s, specState{state})
	}
	if s.inferred && s.Incarnation > 0 && (s.Action == NewIncarnation || s.Action == Propose) {
		return fmt.Sprintf("at the start of incarnation %d: %s", s.Incarnation, why)
	}
	if s.inferred {
		return fmt.Sprintf("the boot after this crash implies an unreported %s, which is not allowed: %s", s.Action, why)
	}
	if s.Action == Boot && s.Applied < firstOp || s.Op == firstOp && takesNextOp(s.Action) {
		return why + " (" + opNumbering + ")"
	}
	return why
}

// opNumbering is a hint for people who write their own traces. It is appended to a validation error
// if the likely cause is that the trace numbers its ops wrongly.
const opNumbering = "op numbers start at 1, and op 1 creates the partition: the first Boot has applied 1 and front 1, and the first Commit has op 2"

// Messages that explain why TLC rejected a trace event. Several purge designs use them, both for the
// trace of one replica and for that of a replica group.
const (
	notRunning     = "the replica is not running: it needs a Boot event first"
	alreadyRunning = "the replica is already running: a second Boot needs a ProcessCrash or PowerLoss before it"
	notVoting      = "the replica has rejoined and is not a voter yet"
)

// takesNextOp reports whether an event of action a must name the next op of the log.
func takesNextOp(a observe.Action) bool {
	return slices.Contains([]observe.Action{Commit, Journal, Materialize, Filtered, PurgeBegin, PurgeDuplicate}, a)
}

func effectReason(s step, f specState) string {
	start, end, offset := f.number("now", "start"), f.number("now", "end"), int64(s.Offset)
	switch {
	case s.Kind == "append" && offset != end:
		return fmt.Sprintf("the append starts at offset %d, but the end offset is %d", offset, end)
	case s.Kind == "store" && offset >= end:
		return fmt.Sprintf("the bookmark at offset %d is not below the end offset %d", offset, end)
	case s.Kind == "delete" && bookmark(s, f) < 0:
		return fmt.Sprintf("%s has no bookmark to delete", s.Key)
	case s.Kind == "advance" && (offset <= start || offset > end):
		return fmt.Sprintf("the start offset cannot advance to %d: the start is %d and the end is %d", offset, start, end)
	}
	// A changed specification may have other rules than those above.
	switch kind := f.text("effect", "k"); {
	case kind == "":
	case kind == "none" && s.Kind != "other":
		return fmt.Sprintf("the event reports %s, but the op has no effect in this state", opText(s.Kind, s.Key, int64(s.Count), offset, 0))
	case (kind == "store" || kind == "advance") && f.number("effect", "o") != offset:
		return wrongValue(s, "offset", offset, f.number("effect", "o"))
	case kind == "append" && f.number("effect", "base") != offset:
		return wrongValue(s, "offset", offset, f.number("effect", "base"))
	}
	return ""
}

// answerReason explains why TLC rejected a trace event in which a replica answers a client. It contrasts
// the reply with the replica's state in the specification, such as its start and end offsets.
func answerReason(s step, f specState) string {
	start, end := f.number("now", "start"), f.number("now", "end")
	if int64(s.Applied) == f.number("now", "applied") && int64(s.Start) == start && int64(s.End) == end {
		switch s.Kind {
		case "poll":
			return fmt.Sprintf("the poll returns %d records from offset %d, but the start is %d and the end is %d", s.Count, s.Offset, start, end)
		case "get-bookmark":
			holds := "none (reported as -1)"
			if s.absent == 0 {
				holds = "none (reported as 0, or as -1 in version 2)"
			}
			if o := bookmark(s, f); o >= 0 {
				holds = fmt.Sprint(o)
			}
			return fmt.Sprintf("the reply gives the bookmark of %s as %d, but the replica holds %s", s.Key, s.Offset, holds)
		case "list-offsets":
			return fmt.Sprintf("list-offsets returns %d, but the start is %d and the end is %d", s.Offset, start, end)
		case "gone":
			return fmt.Sprintf("a gone reply must name the records that were removed during the read, but has count %d and offset %d", s.Count, s.Offset)
		}
		return fmt.Sprintf("a refusal (%s) must have offset -1, not %d", s.Kind, s.Offset)
	}
	return stateReason(s, f)
}

// bookmark returns the offset that the specification's state f stores for the consumer that trace
// step s names. It returns -1 if there is none.
func bookmark(s step, f specState) int64 {
	now, _ := f.state.Field("now")
	bm, _ := now.Field("bm")
	for i, k := range bm.Keys {
		if strings.Trim(k.Text, `"`) == s.Key {
			return specState{bm.Items[i]}.number("o")
		}
	}
	return -1
}

// stateReason explains the rejection of a trace step whose action the specification allows, but whose
// reported state differs from the specification's. It names the first field that differs, if it can.
func stateReason(s step, f specState) string {
	want := f.after(s)
	for _, c := range []struct {
		name       string
		have, want int64
	}{
		{"applied", int64(s.Applied), want.applied},
		{"gen", int64(s.Generation), want.gen},
		{"start", int64(s.Start), want.start},
		{"end", int64(s.End), want.end},
	} {
		if c.want != c.have && s.compares(c.name) {
			return wrongValue(s, c.name, c.have, c.want)
		}
	}
	return fmt.Sprintf("the event reports %s, which does not follow from applied=%d gen=%d start=%d end=%d",
		stateText(s), f.number("now", "applied"), f.number("now", "gen"), f.number("now", "start"), f.number("now", "end"))
}

func wrongValue(s step, field string, have, want int64) string {
	return fmt.Sprintf("the event reports %s %d, but the value after %s must be %d", field, have, s.Action, want)
}

func stateText(s step) string {
	return fmt.Sprintf("applied=%d gen=%d start=%d end=%d", s.Applied, s.Generation, s.Start, s.End)
}

func groupReason(s step, f specState) string {
	next := f.number("now", "applied") + 1
	up := f.text("up") == "TRUE"
	begun := f.number("now", "begun") // the op of an unfinished purge, or 0; -1 unless in place
	startsPurge := s.Action == PurgeBegin || s.Action == PurgeComplete
	if why := leaderReason(s, f); why != "" {
		return why
	}
	switch {
	case s.ended:
		return "the event belongs to an incarnation that has ended"
	case s.Action == NewIncarnation && s.inferred:
		return incarnationReason(s, f)
	case (s.Action == ChangeMembers || s.Action == Joined) && int64(s.Op) < next && up && int64(s.Applied) == next-1:
		return fmt.Sprintf("op %d cannot change the membership: the replica has already applied op %d", s.Op, next-1)
	case s.Action == ChangeMembers && f.text("op", "k") != "other" && f.text("op", "k") != "none":
		return fmt.Sprintf("op %d cannot change the membership: it is %s", s.Op, f.op("op"))
	case s.Action == ChangeMembers && int64(s.Applied) != next-1:
		return stateReason(s, f)
	case s.Action == ChangeMembers:
		return fmt.Sprintf("op %d leaves %d voters, but another replica reported a different number", s.Op, s.Count)
	case s.Action == Commit && !s.moved && int64(s.Op) != f.number("commit")+1:
		return fmt.Sprintf("op %d is out of order: the next op to commit is %d", s.Op, f.number("commit")+1)
	case s.Action == Commit && (int64(s.Applied) != next-1 || int64(s.Start) != f.number("now", "start") || int64(s.End) != f.number("now", "end")):
		return stateReason(s, f)
	case s.Action == Commit && s.Kind != "purge" && int64(s.Generation) != f.number("now", "gen"):
		return wrongValue(s, "gen", int64(s.Generation), f.number("now", "gen"))
	case s.Action == Commit:
		return fmt.Sprintf("the op is committed as %s, but applied as %s", opText(s.Kind, s.Key, int64(s.Count), int64(s.Offset), int64(s.Generation)), f.op("op"))
	case (s.Action == Boot || s.Action == Rejoin) && up:
		return alreadyRunning
	case s.Action == Rejoin:
		return stateReason(s, f)
	case s.Action == Boot && f.text("suspect") == "TRUE":
		return "the replica lost power and may have lost acknowledged writes: it must Rejoin as a new member"
	case s.Action == Boot && int64(s.Applied) < f.number("now", "boundary"):
		return fmt.Sprintf("the replica boots at op %d, but its generation begins at op %d", s.Applied, f.number("now", "boundary"))
	case s.Action == Boot && int64(s.Applied) >= next:
		return fmt.Sprintf("the replica boots at op %d, but had only applied op %d", s.Applied, next-1)
	case s.Action == Boot:
		return stateReason(s, f)
	case !up && s.Action != CopyState:
		return notRunning
	case begun > 0 && s.Action != Answer && needsFiles(s.Action):
		return cleaningReason(begun)
	case begun == 0 && s.Action == PurgeComplete:
		return "PurgeComplete needs a PurgeBegin first"
	case begun > 0 && s.Action == PurgeComplete && int64(s.Op) != begun:
		return fmt.Sprintf("the purge in progress has op %d, but the event has op %d", begun, s.Op)
	case begun > 0 && s.Action == PurgeComplete:
		return stateReason(s, f)
	case isTransfer(s):
		return transferReason(s, f)
	case s.Action == Answer:
		return answerReason(s, f)
	case s.Action == NewIncarnation && int64(s.common.Incarnation) != int64(s.Last):
		return fmt.Sprintf("incarnation %d claims to continue incarnation %d, but its predecessor is %d", s.Count, s.common.Incarnation, s.Last)
	case s.Action == NewIncarnation && int64(s.Op) != next-1:
		return fmt.Sprintf("incarnation %d continues from op %d, but the last applied op is %d", s.Count, s.Op, next-1)
	case s.Action == NewIncarnation && (int64(s.Applied) == next-1 && int64(s.Start) == f.number("now", "start") && int64(s.End) == f.number("now", "end")):
		return fmt.Sprintf("incarnation %d continues from op %d and matches its predecessor up to %s, but another replica reported a different starting point", s.Count, s.Op, s.Key)
	case s.Action == Joined:
		if f.text("joining") != "TRUE" {
			return fmt.Sprintf("op %d makes the replica a voter, but the replica has not rejoined", s.Op)
		}
		return fmt.Sprintf("op %d makes the replica a voter, but is not a membership change", s.Op)
	case s.Action == BecomeLeader && f.text("joining") == "TRUE":
		return notVoting
	case s.Action == BecomeLeader && f.holds("led", int64(s.Term)):
		return fmt.Sprintf("term %d already has a leader", s.Term)
	case s.Action == BecomeLeader:
		return stateReason(s, f)
	case s.Op == 0:
	case int64(s.Op) != next:
		return fmt.Sprintf("op %d is out of order: the next op to apply is %d", s.Op, next)
	case int64(s.Op) > f.number("commit"):
		return fmt.Sprintf("op %d is not committed: it needs a Commit event first (the last committed op is %d)", s.Op, f.number("commit"))
	case startsPurge && int64(s.Generation) <= f.number("now", "settled"):
		return fmt.Sprintf("the purge to generation %d is a duplicate: generation %d is already settled", s.Generation, f.number("now", "settled"))
	case f.text("next", "k") != kindOf(s) && !(s.Action == PurgeDuplicate && f.text("next", "k") == "settle"),
		startsPurge && int64(s.Generation) != f.number("next", "g"):
		return fmt.Sprintf("op %d does not match the agreed log, which has %s", s.Op, f.op("next"))
	}
	if s.Action == Materialize {
		if why := effectReason(s, f); why != "" {
			return why
		}
	}
	return stateReason(s, f)
}

// incarnationReason explains why TLC rejected the start of a new incarnation. Either it drops ops
// that were persisted, or it claims to match its predecessor beyond the ops that it keeps.
func incarnationReason(s step, f specState) string {
	if floor := f.number("floor"); s.Kind != "forced" && int64(s.Last) < floor {
		return fmt.Sprintf("it keeps its predecessor's ops up to %d, but ops up to %d were persisted", s.Last, floor)
	}
	return fmt.Sprintf("it claims to match its predecessor up to %s, which lies beyond the ops that it keeps (up to %d)", s.common, s.Last)
}
