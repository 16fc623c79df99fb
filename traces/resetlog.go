package traces

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file reconstructs the log under reset-record. Each replica purges at its own floor there,
// so the same op can have different effects on different replicas.

// A resetPoint is a replica's generation and floor (the last op that its purge removed). If two
// replicas have the same resetPoint, each op above the floor has the same effect on both.
type resetPoint struct {
	generation op.Generation
	floor      op.Number
}

// effectsByReset returns the first trace event that applies each op of partition p, separately for
// each resetPoint (a replica's generation and the last op that its purge removed). Reset-record
// replicas purge at different ops, so an op's effect depends on that point. TLC checks that later
// events for the same op and point agree.
func effectsByReset(t *Trace, p op.Partition) map[resetPoint]map[op.Number]observe.Event {
	out := map[resetPoint]map[op.Number]observe.Event{}
	points := make([]resetPoint, t.Header.Replicas+1)
	for _, l := range t.Lines {
		if l.Partition != p {
			continue
		}
		switch at := &points[l.Replica]; l.Action {
		case ResetRecord, Boot:
			*at = resetPoint{l.Generation, l.Op}
		case Materialize:
			if out[*at] == nil {
				out[*at] = map[op.Number]observe.Event{}
			}
			if _, ok := out[*at][l.Op]; !ok {
				out[*at][l.Op] = l.Event
			}
		}
	}
	return out
}

// snapshotEffects returns the trace events that report the result of applying each op that a
// snapshot contains, beginning after the sender's last purge. The argument is the StageManifest
// event with which a replica begins to receive that snapshot.
func (a *partitionLog) snapshotEffects(manifest Line) []observe.Event {
	var out []observe.Event
	effects := a.byReset[resetPoint{manifest.Generation, manifest.Boundary}]
	for n := manifest.Boundary + 1; n <= manifest.Op; n++ {
		out = append(out, effects[n])
	}
	return out
}

// resetLocalLogs returns the TLA+ constant TraceLogs for validating one reset-record replica: the
// ops of each snapshot that it receives.
func resetLocalLogs(p Piece, a *partitionLog) [][]string {
	var out [][]string
	for _, l := range p.Lines {
		if l.Action != StageManifest {
			continue
		}
		var ops []string
		for _, e := range a.snapshotEffects(l) {
			ops = append(ops, opRecord(e))
		}
		out = append(out, ops)
	}
	return out
}

// resetGroupLogs returns the TLA+ constant TraceLogs for validating a reset-record group. This is the
// committed log from op 1, with each op as the client requested it. Two kinds of op are inferred. An
// append that no replica executed is taken to be a retry without effect. An op of kind "other" that
// stored a consumer offset is taken to be an auto-commit poll by the first consumer reported for it.
func resetGroupLogs(p Piece, a *partitionLog) [][]string {
	executed, polls := map[op.Number]bool{}, map[op.Number]string{}
	for _, l := range p.Lines {
		if l.Kind == "append" && (l.Action == Materialize || l.Action == Filtered) {
			executed[l.Op] = true
		}
		if l.Kind == "store" && l.Action == Materialize && polls[l.Op] == "" {
			polls[l.Op] = l.Key
		}
	}
	log, out := a.of(0), []string{otherOp}
	for n, last := op.Number(firstOp+1), log.last(); n <= last; n++ {
		switch c := log.commits[n]; {
		case c.Kind == "other" && polls[n] != "":
			out = append(out, fmt.Sprintf(`[k |-> "poll", key |-> "%s"]`, polls[n]))
		case c.Kind == "append" && !executed[n]:
			out = append(out, otherOp)
		case c.Kind == "append":
			out = append(out, fmt.Sprintf(`[k |-> "append", n |-> %d]`, c.Count))
		case c.Kind == "store":
			out = append(out, fmt.Sprintf(`[k |-> "store", key |-> "%s", o |-> %d]`, c.Key, c.Offset))
		default:
			out = append(out, opRecord(c))
		}
	}
	return [][]string{out}
}
