package traces

import "fmt"

// resetReason explains why TLC rejected a step of one replica, for the causes that are specific to
// the reset-record design. It leaves the others to localReason.
func resetReason(s step, f specState) string {
	if f.text("up") == "down" {
		if s.Action != Boot {
			return notRunning
		}
		return resetBootReason(s, f)
	}
	if (isReport(s.Action) || s.Action == RecordNotSynced || s.Action == RetryPurge) && s.misreports(f) {
		return stateReason(s, f)
	}
	stage, next := f.text("purge", "step"), f.number("now", "applied")+1
	floor, journal := f.number("now", "boundary"), f.number("journal")
	switch want, ok := findResetStep(s.Action); {
	case !ok || s.Action == ResetFrontier:
	case stage != want.from:
		return fmt.Sprintf("the purge is at stage %q, but this step requires stage %q", stage, want.from)
	case s.Action != ResetRecord &&
		(int64(s.Generation) != f.number("purge", "g") || int64(s.Op) != f.number("purge", "floor")):
		return fmt.Sprintf("the purge in progress has generation %d and floor %d, but the event has generation %d and floor %d", f.number("purge", "g"), f.number("purge", "floor"), s.Generation, s.Op)
	case s.Action == ResetRecord && int64(s.Op) != f.number("purge", "floor"):
		return fmt.Sprintf("the floor is op %d, but the journal ended at op %d when the purge began", s.Op, f.number("purge", "floor"))
	}
	switch s.Action {
	case Journal:
		if int64(s.Op) <= journal {
			return fmt.Sprintf("op %d overwrites the journal, which ends at op %d: that requires a leader change, but the number of leaders so far is %d", s.Op, journal, s.Count)
		}
		return fmt.Sprintf("op %d lies beyond the journal, which ends at op %d", s.Op, journal)
	case ResetFrontier:
		switch {
		case stage != stageNone:
			return fmt.Sprintf("the purge to generation %d is still in progress", f.number("purge", "g"))
		case int64(s.Generation) <= f.number("now", "gen"):
			return fmt.Sprintf("the reset to generation %d is a duplicate: the replica is already at generation %d", s.Generation, f.number("now", "gen"))
		case f.text("held", "k") != "none":
			return fmt.Sprintf("a request held during the previous purge was never released: %s", f.op("held"))
		case int64(s.Op) != journal:
			return fmt.Sprintf("the floor is op %d, but the journal ends at op %d", s.Op, journal)
		}
	case Serve:
		switch {
		case f.text("resetting") == "TRUE":
			return "the replica cannot serve while its messages are being reset"
		case f.text("pending") == "TRUE":
			return fmt.Sprintf("the replica cannot serve before the bookmark cleanup for generation %d is complete", f.number("now", "gen"))
		}
	case StepFails, SyncFails, RecordNotSynced, Hold:
		return "no purge is in progress"
	case Release, Refuse:
		return fmt.Sprintf("the event names %s, but the oldest held request is %s", opText(s.Kind, s.Key, int64(s.Count), int64(s.Offset), 0), f.op("held"))
	case Filtered, Materialize:
		switch filtered := s.Action == Filtered; {
		case f.text("resetting") == "TRUE":
			return "no op can be applied while the messages are being reset"
		case int64(s.Op) == next && filtered && int64(s.Op) > floor:
			return fmt.Sprintf("op %d is filtered although it lies above the floor, op %d", s.Op, floor)
		case int64(s.Op) == next && !filtered && int64(s.Op) <= floor:
			return fmt.Sprintf("op %d is applied although it lies at or below the floor, op %d", s.Op, floor)
		case !filtered && f.text("pending") == "TRUE" && (s.Kind == "store" || s.Kind == "delete"):
			return fmt.Sprintf("the bookmark of %s changes during the bookmark cleanup for generation %d", s.Key, f.number("now", "gen"))
		case int64(s.Op) == next && int64(s.Op) > journal:
			return fmt.Sprintf("op %d lies beyond the journal, which ends at op %d", s.Op, journal)
		}
	}
	return localReason(s, f)
}

func resetBootReason(s step, f specState) string {
	d := func(name string) int64 { return f.number("disk", name) }
	switch {
	case s.Kind != f.text("disk", "kind"):
		return fmt.Sprintf("the purge to generation %d is %q on disk, but the event reports %q", d("gen"), f.text("disk", "kind"), s.Kind)
	case int64(s.Op) != d("boundary"):
		return fmt.Sprintf("the boot reports floor %d, but the disk holds floor %d", s.Op, d("boundary"))
	case int64(s.Last) != f.number("journal"):
		return fmt.Sprintf("the boot reports that the journal ends at op %d, but it ends at op %d", s.Last, f.number("journal"))
	}
	return recoveryReason(s, f, d("marks"))
}

// resetGroupReason explains why TLC rejected a step of a replica group, for the causes that are
// specific to the reset-record design. It leaves the others to groupReason.
func resetGroupReason(s step, f specState) string {
	applied, floor := f.number("now", "applied"), f.number("now", "boundary")
	if why := leaderReason(s, f); why != "" {
		return why
	}
	switch {
	case s.Action == Commit && f.text("leads", "up") == "FALSE":
		return fmt.Sprintf("the leader, replica %d, is not running", f.number("leads", "r"))
	case s.Action == RequestPurge:
		return fmt.Sprintf("the intent for generation %d does not exceed the last one, for generation %d", s.Generation, f.number("intent"))
	case f.text("up") == "FALSE" && s.Action != Boot:
		return notRunning
	case s.Action == ResetRecord && int64(s.Generation) > max(f.number("intent"), f.number("now", "gen")):
		return fmt.Sprintf("the replica purges to generation %d, but no RequestPurge has gone beyond generation %d", s.Generation, f.number("intent"))
	case s.Action == ResetRecord && int64(s.Generation) <= f.number("now", "gen"):
		return fmt.Sprintf("the reset to generation %d is a duplicate: the replica is already at generation %d", s.Generation, f.number("now", "gen"))
	case s.Action == ResetRecord && int64(s.Op) < applied:
		return fmt.Sprintf("the floor is op %d, but the replica has already applied op %d", s.Op, applied)
	case s.Action == Filtered && int64(s.Op) == applied+1 && int64(s.Op) > floor:
		return fmt.Sprintf("op %d is filtered although it lies above the floor, op %d", s.Op, floor)
	case s.Action == Materialize && int64(s.Op) == applied+1 && int64(s.Op) <= floor:
		return fmt.Sprintf("op %d is applied although it lies at or below the floor, op %d", s.Op, floor)
	case (s.Action == Materialize || s.Action == Filtered) && int64(s.Op) == applied+1 && s.Kind != f.text("next", "k"):
		return fmt.Sprintf("op %d is applied with kind %s, but the agreed log has %s", s.Op, s.Kind, f.op("next"))
	}
	return groupReason(s, f)
}
