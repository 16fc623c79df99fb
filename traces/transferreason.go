package traces

import "fmt"

// transferReason describes why a step of a snapshot transfer is rejected.
func transferReason(s step, f specState) string {
	held := max(f.number("held"), f.number("now", "applied"), f.number("known"), int64(s.Last))
	staged := max(f.number("stage", "n"), f.number("pull"))
	above := int64(s.Op) > held
	switch {
	case s.Action == Compact && int64(s.Op) > f.number("disk", "applied"):
		return fmt.Sprintf("compaction drops ops up to %d, but the checkpoint only covers ops up to %d", s.Op, f.number("disk", "applied"))
	case s.Action == Compact && int64(s.Op) <= f.number("dropped"):
		return fmt.Sprintf("compaction drops ops up to %d, but ops up to %d are already dropped", s.Op, f.number("dropped"))
	case s.Action == Compact:
		return stateReason(s, f)
	case s.Action == OfferTransfer && f.text("joining") == "TRUE":
		return notVoting
	case s.Action == OfferTransfer && int64(s.Applied) == f.number("now", "applied") && (int64(s.Start) != f.number("now", "start") || int64(s.End) != f.number("now", "end")):
		return stateReason(s, f)
	case s.Action == OfferTransfer:
		return fmt.Sprintf("the replica cannot offer a snapshot at op %d with commit point %d: it has applied op %d, and its generation began at op %d",
			s.Op, s.Last, f.number("now", "applied"), f.number("now", "boundary"))
	case (s.Action == StageManifest || s.Action == CommitInstall) && !above:
		return fmt.Sprintf("the snapshot at op %d is stale: the replica already has ops up to %d", s.Op, held)
	case s.Action == StageManifest:
		return stagedReason(s, f)
	case s.Action == CommitInstall && staged != int64(s.Op), s.Action == StageState, s.Action == DropTransfer:
		return fmt.Sprintf("the event names a snapshot at op %d, but the staged one is at op %d (0 means none)", s.Op, max(staged, 0))
	case s.Action == CommitInstall && f.text("pull") != "":
		return stateReason(s, f)
	case s.Action == CommitInstall:
		return fmt.Sprintf("the snapshot at op %d is installed before it is complete: it needs a StageState first", s.Op)
	case s.Action == CopyState && (f.text("up") == "TRUE" || f.number("now", "applied") > firstOp):
		return fmt.Sprintf("the replica cannot start from a copied snapshot at op %d: it has already started", s.Op)
	case s.Action == CopyState && int64(s.Op) > max(f.number("agreed"), f.number("commit")):
		return fmt.Sprintf("the copied snapshot is at op %d, but only ops up to %d are committed", s.Op, max(f.number("agreed"), f.number("commit")))
	case s.Action == CopyState && s.Applied != s.Op:
		return fmt.Sprintf("the event reports applied %d, but the snapshot is at op %d", s.Applied, s.Op)
	case s.Action == CopyState:
		return fmt.Sprintf("the event reports %s, which is not the result of the ops up to %d", stateText(s), s.Op)
	}
	return ""
}

// stagedReason explains why TLC rejected the start of a snapshot download (StageManifest): no
// replica offered the snapshot, or the event differs from the offer.
func stagedReason(s step, f specState) string {
	offers, group := f.state.Field("offers")
	was := ""
	for _, x := range offers.Items {
		o := specState{x}
		if o.number("n") == int64(s.Op) {
			was = fmt.Sprintf("generation %d with boundary %d", o.number("g"), o.number("b"))
			if o.number("g") == int64(s.Generation) && o.number("b") == int64(s.Boundary) {
				return fmt.Sprintf("the snapshot at op %d of generation %d is not newer than the replica, which is at op %d of generation %d",
					s.Op, s.Generation, f.number("now", "applied"), f.number("now", "gen"))
			}
		}
	}
	switch {
	case was != "":
		return fmt.Sprintf("the snapshot at op %d of generation %d has boundary %d, but the offer was for %s", s.Op, s.Generation, s.Boundary, was)
	case group:
		return fmt.Sprintf("no replica offered a snapshot at op %d", s.Op)
	case f.number("agreed") >= 0 && int64(s.Op) > f.number("agreed"):
		return fmt.Sprintf("the snapshot is at op %d, but only ops up to %d are committed", s.Op, f.number("agreed"))
	case f.number("stage", "n") > 0:
		return fmt.Sprintf("the replica stages a snapshot at op %d while the one at op %d is still staged", s.Op, f.number("stage", "n"))
	case int64(s.Applied) != f.number("now", "applied") || int64(s.Start) != f.number("now", "start") || int64(s.End) != f.number("now", "end"):
		return stateReason(s, f)
	}
	return fmt.Sprintf("the snapshot at op %d of generation %d has boundary %d, but the ops up to there lead to a different generation or boundary", s.Op, s.Generation, s.Boundary)
}
