package traces

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file reconstructs the log under reset-record. Each replica purges at its own floor there,
// so the same op can have different effects on different replicas.

// A resetPoint identifies a replica's last purge in the reset-record design: its generation, and the
// last op that it removed (the floor). Two replicas with the same resetPoint get the same result from
// each later op, such as the same offset for an append.
type resetPoint struct {
	generation op.Generation
	floor      op.Number
}

// effectsByReset indexes the trace events in which a replica of partition p applies an op. In the
// reset-record design, replicas purge at different ops, so the same op can have different results.
// The index is therefore keyed by the replica's last purge, and then by op number. It keeps only the
// first event for each key; TLC checks that later ones agree.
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

// snapshotEffects reconstructs the contents of a snapshot from the trace. For each op in the snapshot
// since the sender's last purge, it returns the event in which a replica applied that op. The
// argument is the event that starts the snapshot's download.
func (a *partitionLog) snapshotEffects(manifest Line) []observe.Event {
	var out []observe.Event
	effects := a.byReset[resetPoint{manifest.Generation, manifest.Boundary}]
	for n := manifest.Boundary + 1; n <= manifest.Op; n++ {
		out = append(out, effects[n])
	}
	return out
}

// resetLocalLogs returns the contents of the snapshots that one reset-record replica downloads in the
// part p of a trace. Each snapshot is a list of the log entries that it covers, as TLA+ records. TLC
// receives the result as the constant TraceLogs.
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

// resetGroupLogs reconstructs the committed Raft log of a reset-record group from a trace, for TLC to read
// as the constant TraceLogs. The log starts at op 1, and holds each op as the client requested it.
//
// The trace does not identify two kinds of request, so they are deduced. An append that no replica
// executed becomes a no-op, as a deduplicated retry. An op of unspecified kind that stored a consumer
// offset becomes an auto-commit poll, by the consumer named in the first event that applied it.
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
