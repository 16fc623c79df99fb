package traces

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// partitionLog is the committed log of a partition, reconstructed from the events of all its
// replicas. Each incarnation's log begins with a prefix of its predecessor's.
type partitionLog struct {
	incarnations []incarnationLog // in order
	abandoned    []incarnationLog // incarnations that ended before any replica reported their start
	elections    []int            // the line numbers of the BecomeLeader events

	starts  map[op.Incarnation]observe.Event           // the first NewIncarnation event of each incarnation
	byReset map[resetPoint]map[op.Number]observe.Event // under reset-record; see effectsByReset
}

// incarnationLog is the log of one incarnation. Its op numbers continue those of its predecessor.
type incarnationLog struct {
	incarnation op.Incarnation // 0 for the first
	// The incarnation inherits the ops up to base. The ops up to kept equal its predecessor's.
	// The field reported is the last of those whose Commit the predecessor reported, so
	// reported <= kept <= base. The inherited ops after it come from a journal, and no replica
	// reported them before the predecessor ended.
	base, kept, reported op.Number
	// start is the first NewIncarnation event of this incarnation, or zero.
	start observe.Event

	commits map[op.Number]observe.Event // the first Commit of each op, including inherited ops
	own     map[op.Number]observe.Event // the commits reported in this incarnation
	// effects holds the first Materialize, PurgeComplete or PurgeDuplicate of each op. A
	// PurgeComplete takes precedence over a PurgeDuplicate.
	effects map[op.Number]observe.Event
	names   numbering // of the sessions and producers in its requests and replies
}

// mayBeForced reports whether an operator may have forced the incarnation. Only its own replicas report that, so the trace
// cannot tell if it has ended before they did, and a later incarnation has reported its start.
func (l *incarnationLog) mayBeForced() bool {
	return l.start.Kind == "forced" || l.start.Incarnation > l.incarnation
}

// logOf reconstructs the log of a partition.
func logOf(t *Trace, p op.Partition) *partitionLog {
	a := &partitionLog{incarnations: []incarnationLog{newIncarnationLog(0)}}
	if findDesign(t.Header.Design).resets {
		a.byReset = effectsByReset(t, p)
	}
	starts := map[op.Incarnation]observe.Event{}
	a.starts = starts
	for _, l := range t.Lines {
		if l.Partition != p {
			continue
		}
		if a.index(l.Incarnation) < 0 {
			a.incarnations = append(a.incarnations, newIncarnationLog(l.Incarnation))
			slices.SortFunc(a.incarnations, func(x, y incarnationLog) int { return int(x.incarnation) - int(y.incarnation) })
		}
		log := a.of(l.Incarnation)
		switch l.Action {
		case BecomeLeader:
			a.elections = append(a.elections, l.Number)
		case Commit:
			if _, ok := log.own[l.Op]; !ok {
				log.own[l.Op] = l.Event
			}
		case Materialize, PurgeComplete, PurgeDuplicate:
			if e, ok := log.effects[l.Op]; !ok || l.Action == PurgeComplete && e.Action == PurgeDuplicate {
				log.effects[l.Op] = l.Event
			}
		case NewIncarnation:
			if i := op.Incarnation(l.Count); starts[i].Count == 0 {
				starts[i] = l.Event
			}
		}
	}
	a.incarnations[0].commits = a.incarnations[0].own
	a.setAsideAbandoned(starts)
	for i := 1; i < len(a.incarnations); i++ {
		a.incarnations[i].inherit(&a.incarnations[i-1], starts[a.incarnations[i].incarnation])
	}
	for i := len(a.incarnations) - 1; i > 0; i-- {
		a.incarnations[i-1].learnEffects(&a.incarnations[i])
	}
	return a
}

// setAsideAbandoned moves the incarnations that failed to start from a.incarnations to a.abandoned,
// because later incarnations inherit no ops from them. An incarnation failed to start if a newer one
// replaced it before any replica recorded its NewIncarnation event.
func (a *partitionLog) setAsideAbandoned(starts map[op.Incarnation]observe.Event) {
	for i := len(a.incarnations) - 2; i > 0; i-- {
		if l := a.incarnations[i]; starts[l.incarnation].Count == 0 {
			a.incarnations = slices.Delete(a.incarnations, i, i+1)
			l.inherit(&a.incarnations[i-1], observe.Event{})
			a.abandoned = append(a.abandoned, l)
		}
	}
}

// predecessor takes the event e that starts a new incarnation, and returns the number of the
// previous incarnation.
//
// A trace does not record the number of its first incarnation. In that case the result is the
// parameter "claimed", clamped to at least 1 and to less than the new incarnation's number.
func (a *partitionLog) predecessor(e observe.Event, claimed op.Incarnation) op.Incarnation {
	if i := a.index(op.Incarnation(e.Count)); i > 1 {
		return a.incarnations[i-1].incarnation
	}
	return max(1, min(claimed, op.Incarnation(e.Count)-1))
}

// index returns the position of incarnation i among the partition's incarnations, or -1.
func (a *partitionLog) index(i op.Incarnation) int {
	return slices.IndexFunc(a.incarnations, func(l incarnationLog) bool { return l.incarnation == i })
}

// of returns the committed log of incarnation i, even if that incarnation was replaced before it
// finished starting. If the trace never mentions i, the result is an empty log.
func (a *partitionLog) of(i op.Incarnation) *incarnationLog {
	if at := a.index(i); at >= 0 {
		return &a.incarnations[at]
	}
	for k := range a.abandoned {
		if a.abandoned[k].incarnation == i {
			return &a.abandoned[k]
		}
	}
	return &incarnationLog{}
}

func newIncarnationLog(i op.Incarnation) incarnationLog {
	return incarnationLog{incarnation: i, own: map[op.Number]observe.Event{}, effects: map[op.Number]observe.Event{}}
}

// inherit determines which ops the incarnation takes from its predecessor, and completes its log
// with them.
func (l *incarnationLog) inherit(before *incarnationLog, start observe.Event) {
	if l.start, l.base = start, start.Op; l.base == 0 {
		// No replica finished replaying the inherited log, so every op that either incarnation
		// reports may belong to it.
		l.base = firstOp
		for _, events := range []map[op.Number]observe.Event{before.commits, l.own, l.effects} {
			for n := range events {
				l.base = max(l.base, n)
			}
		}
	}
	for l.kept = firstOp; l.kept < l.base; l.kept++ {
		was, ok := before.commits[l.kept+1]
		now, again := l.own[l.kept+1]
		if !ok || again && commitIdentity(was) != commitIdentity(now) {
			break
		}
	}
	// If all of the predecessor's reported ops are kept, the inherited ops after them extend its log.
	for l.reported = l.kept; l.kept < l.base && len(before.commits) == int(l.kept)-firstOp; l.kept++ {
		now, ok := l.own[l.kept+1]
		if !ok {
			break
		}
		before.commits[l.kept+1] = now
	}
	l.commits = map[op.Number]observe.Event{}
	for n := op.Number(firstOp + 1); ; n++ {
		c, ok := l.own[n]
		if !ok && n <= l.base {
			c, ok = before.commits[n]
		}
		if !ok {
			return
		}
		l.commits[n] = c
		if n <= l.kept {
			l.copyEffect(n, before)
		}
	}
}

// learnEffects fills in the results of ops, such as the offsets of an append, that are missing from
// this log. An incarnation can end after it commits an op but before it applies it. The next
// incarnation inherits and applies the op, so the result is copied from that incarnation's log.
func (l *incarnationLog) learnEffects(next *incarnationLog) {
	for n := op.Number(firstOp + 1); n <= next.kept; n++ {
		l.copyEffect(n, next)
	}
}

// copyEffect copies the result of applying op n from the log "from" into l, unless l already has it.
// Two incarnations can share an op whose result the trace records for only one of them.
func (l *incarnationLog) copyEffect(n op.Number, from *incarnationLog) {
	if _, ok := l.effects[n]; !ok {
		if e, ok := from.effects[n]; ok {
			l.effects[n] = e
		}
	}
}

// last returns the highest op number up to which every op has a Commit event.
func (l *incarnationLog) last() op.Number {
	for n := op.Number(firstOp); ; n++ {
		if _, ok := l.commits[n+1]; !ok {
			return n
		}
	}
}

// records returns the incarnation's log, from op 1, as TLA+ records. Each record holds the op's
// effect according to the first replica that applied it. TLC checks that all other replicas report
// the same.
func (l *incarnationLog) records() []string {
	out := []string{otherOp}
	var settled op.Generation
	for n, last := op.Number(firstOp+1), l.last(); n <= last; n++ {
		c, effect := l.commits[n], l.effects[n]
		text := opRecord(effect)
		if c.Kind == "purge" {
			// If a purge to a new generation was skipped, its expected position did not match.
			// Such a purge only settles its intent and removes nothing.
			kind := "purge"
			if c.Generation > settled {
				if effect.Action == PurgeDuplicate {
					kind = "settle"
				}
				settled = c.Generation
			}
			text = fmt.Sprintf(`[k |-> "%s", g |-> %d]`, kind, c.Generation)
		}
		out = append(out, text)
	}
	return out
}

// otherOp is the TLA+ value for a log entry that changes no messages or bookmarks, such as a new
// leader's empty entry. It also stands for an entry that no replica in the trace applied.
const otherOp = `[k |-> "other"]`

// opRecord returns the TLA+ record for a log entry, given the trace event e in which a replica applied
// the entry. If no replica applied it, e is the zero value and the record has the kind "other".
func opRecord(e observe.Event) string {
	switch e.Kind {
	case "append":
		return fmt.Sprintf(`[k |-> "append", id |-> "nobody", n |-> %d]`, e.Count)
	case "store":
		return fmt.Sprintf(`[k |-> "store", key |-> "%s", g |-> -1, o |-> %d]`, e.Key, e.Offset)
	case "delete":
		return fmt.Sprintf(`[k |-> "delete", key |-> "%s"]`, e.Key)
	case "advance":
		return fmt.Sprintf(`[k |-> "advance", o |-> %d]`, e.Offset)
	}
	return otherOp
}

// groupLogs returns the committed ops that TLC needs to validate a replica group's trace, as TLA+
// records for the constant TraceLogs. There is one list per incarnation. It omits the prefix that
// the incarnation's log shares with its predecessor's.
func groupLogs(_ Piece, a *partitionLog) [][]string {
	var out [][]string
	for _, l := range a.incarnations {
		out = append(out, l.records()[l.kept:])
	}
	return out
}

// localLogs returns the committed ops that TLC needs to validate one replica's trace, as TLA+
// records for the constant TraceLogs. If the replica receives a snapshot, its own events do not show
// the ops in it, so the result is its incarnation's whole log. Otherwise the result is nil.
func localLogs(p Piece, a *partitionLog) [][]string {
	receives := slices.ContainsFunc(p.Lines, func(l Line) bool {
		return l.Action == StageManifest || l.Action == CopyState || l.Action == observe.Discard ||
			l.Action == Boot && p.Incarnation > 0 && l.Applied > firstOp
	})
	if !receives {
		return nil
	}
	return [][]string{a.of(p.Incarnation).records()}
}
