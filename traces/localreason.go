package traces

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
)

// localReason describes why a step of one replica is rejected.
func localReason(s step, f specState) string {
	down := f.text("up") == "down"
	next := f.number("now", "applied") + 1
	switch {
	case s.ended:
		return "the event belongs to an incarnation that the replica has already left"
	case s.Action == Boot && !down:
		return alreadyRunning
	case s.Action == Boot:
		return bootReason(s, f)
	case down && s.Action != CopyState:
		return notRunning
	case isReport(s.Action) && s.misreports(f):
		return stateReason(s, f)
	case discardReason(s, f) != "":
		return discardReason(s, f)
	case f.text("dirs") == "one" && f.text("marker", "st") == "begun" && needsFiles(s.Action):
		return cleaningReason(f.number("marker", "p"))
	case s.Action == Answer:
		return fmt.Sprintf("the replica answers before replay is complete: it has applied op %d, but its disk has evidence of op %d", next-1, f.number("front"))
	case s.Action == Reclaim && f.text("dirs") != "":
		return reclaimReason(s, f)
	case isTransfer(s):
		return transferReason(s, f)
	case s.Action == Serve && f.text("up") == "serve":
		return "the replica is already serving"
	case s.Action == Serve && f.number("front") > f.number("now", "applied"):
		return fmt.Sprintf("the replica serves before replay is complete: it has applied op %d, but its disk has evidence of op %d", f.number("now", "applied"), f.number("front"))
	case s.Action == Checkpoint && int64(s.Op) < f.number("disk", "applied"):
		return fmt.Sprintf("the checkpoint already covers op %d", f.number("disk", "applied"))
	case s.Action == Checkpoint && int64(s.Op) >= next:
		return fmt.Sprintf("cannot checkpoint op %d: the last applied op is %d", s.Op, next-1)
	case s.Action == PurgeSwitch, s.Action == PurgeComplete:
		return purgeReason(s, f)
	case s.Op == 0:
	case int64(s.Op) != next:
		return fmt.Sprintf("op %d is out of order: the next op to apply is %d", s.Op, next)
	case s.Action == Materialize && f.text("next", "k") == "purge" && f.text("marker", "st") == "begun":
		return fmt.Sprintf("the purge at op %d to generation %d has begun and must complete first", f.number("marker", "p"), f.number("marker", "g"))
	case s.Action == PurgeBegin && int64(s.Generation) <= f.number("now", "settled"):
		return fmt.Sprintf("the purge to generation %d is a duplicate: generation %d is already settled", s.Generation, f.number("now", "settled"))
	case f.text("next", "k") != "any" && f.text("next", "k") != kindOf(s):
		return fmt.Sprintf("op %d differs from its earlier application, which was %s", s.Op, f.op("next"))
	}
	if s.Action == Materialize {
		if why := effectReason(s, f); why != "" {
			return why
		}
	}
	return stateReason(s, f)
}

// cleaningReason explains why a step must wait for the purge in place at op p.
func cleaningReason(p int64) string {
	return fmt.Sprintf("the purge at op %d is deleting the replica's files, and must complete first", p)
}

// kindOf returns the kind of log entry, such as "append" or "purge", that a replica applies in trace
// step s.
func kindOf(s step) string {
	if s.Action == Materialize {
		return s.Kind
	}
	return "purge"
}

func bootReason(s step, f specState) string {
	if f.text("marker", "st") != s.Kind || s.Kind != "none" && f.number("marker", "p") != int64(s.Op) {
		return fmt.Sprintf("the purge marker on disk is %q at op %d, but the event reports %q at op %d", f.text("marker", "st"), f.number("marker", "p"), s.Kind, s.Op)
	}
	return recoveryReason(s, f, int64(len(bookmarks(f, "disk"))))
}

// recoveryReason explains why TLC rejected the trace event of a replica's restart. The event reports
// the state that the replica recovered from disk. The message names the first value in it that
// differs from what the specification says must be recovered.
func recoveryReason(s step, f specState, marks int64) string {
	for _, c := range []struct {
		name       string
		have, want int64
	}{
		{"gen", int64(s.Generation), f.number("disk", "gen")},
		{"applied", int64(s.Applied), f.number("disk", "applied")},
		{"start", int64(s.Start), f.number("disk", "start")},
		{"end", int64(s.End), f.number("disk", "end")},
	} {
		if c.want != c.have {
			return fmt.Sprintf("the boot reports %s %d, but recovery from the disk yields %d", c.name, c.have, c.want)
		}
	}
	switch front := f.number("front"); {
	case int64(s.Count) != marks:
		return fmt.Sprintf("the boot loaded %d bookmarks, but the disk holds %d", s.Count, marks)
	case s.Front != 0 && int64(s.Front) != front:
		return fmt.Sprintf("the boot reports front %d, but the highest op on disk is %d", s.Front, front)
	}
	return "the boot does not match the contents of the disk"
}

// bookmarks returns the keys of the consumers that have a stored offset in the specification's state
// f. The parameter "part" names the field of f that holds the offsets.
func bookmarks(f specState, part string) []string {
	now, _ := f.state.Field(part)
	bm, _ := now.Field("bm")
	var out []string
	for i, k := range bm.Keys {
		if (specState{bm.Items[i]}).number("o") >= 0 {
			out = append(out, strings.Trim(k.Text, `"`))
		}
	}
	return out
}

func purgeReason(s step, f specState) string {
	st, p, g := f.text("marker", "st"), f.number("marker", "p"), f.number("marker", "g")
	if st != "begun" {
		return fmt.Sprintf("%s needs a PurgeBegin first: the purge marker is %q", s.Action, st)
	}
	if p != int64(s.Op) || g != int64(s.Generation) {
		return fmt.Sprintf("the purge in progress has op %d and generation %d, but the event has op %d and generation %d", p, g, s.Op, s.Generation)
	}
	if applied := f.number("now", "applied"); applied < p-1 && f.text("dirs") != "one" {
		return fmt.Sprintf("the purge at op %d continues before replay has reached it: the last applied op is %d (only the variant in-place resumes a purge at boot)", p, applied)
	}
	if s.Action == PurgeComplete && (s.Applied != s.Op || s.Start != 0 || s.End != 0) {
		return fmt.Sprintf("the event reports %s, but a completed purge leaves applied=%d start=0 end=0", stateText(s), s.Op)
	}
	if s.Action == PurgeComplete && s.Boundary != 0 && s.Boundary != s.Op {
		return fmt.Sprintf("the replica recorded op %d as the boundary, but the purge is op %d", s.Boundary, s.Op)
	}
	if s.Action == PurgeComplete && f.text("dirs") == "one" {
		return "the cleanup is not durable: PurgeComplete needs a PurgeSwitch first"
	}
	if s.Action == PurgeComplete {
		return "the new generation's directory does not exist: PurgeComplete needs a PurgeSwitch first"
	}
	return stateReason(s, f)
}

// isReport reports whether action a leaves the replica's applied op, generation and offsets unchanged,
// and has no other use for the event's state.
func isReport(a observe.Action) bool {
	return slices.Contains([]observe.Action{
		Answer, Shutdown, OfferTransfer, RefuseTransfer, ReclaimOld, DropTransfer, StepFails, SyncFails,
	}, a)
}

// needsFiles reports whether action a uses the replica's messages or bookmarks.
func needsFiles(a observe.Action) bool {
	return slices.Contains([]observe.Action{Materialize, PurgeBegin, PurgeDuplicate, Checkpoint, Reclaim, Serve, OfferTransfer, Answer}, a)
}

// misreports reports whether the state in step s, which changes none, differs from f.
func (s step) misreports(f specState) bool {
	return s.misreportsOffsets(f) || s.compares("gen") && int64(s.Generation) != f.number("now", "gen")
}

// misreportsOffsets is misreports without the generation.
func (s step) misreportsOffsets(f specState) bool {
	now := func(name string) int64 { return f.number("now", name) }
	return int64(s.Applied) != now("applied") || int64(s.Start) != now("start") || int64(s.End) != now("end")
}

func reclaimReason(s step, f specState) string {
	current, start := f.number("now", "gen"), f.number("disk", "start")
	switch g := int64(s.Generation); {
	case s.misreports(f):
		return stateReason(s, f)
	case g > current:
		return fmt.Sprintf("generation %d is not obsolete: the replica is at generation %d", g, current)
	case g < current && f.text("dirs") == "one":
		return fmt.Sprintf("a purge in place leaves no file of generation %d", g)
	case g < current:
		return fmt.Sprintf("the replica never had a directory of generation %d", g)
	case start == 0:
		return fmt.Sprintf("no file of generation %d is obsolete: it is the current one, and its checkpointed start offset is 0", g)
	}
	return fmt.Sprintf("the reclaim removes offsets below %d, but the checkpointed start offset is %d", s.Offset, start)
}
