package broker

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Reclassify corrects a violation whose class claims more than the history shows. A model names a
// violation by the state that one reply contradicts, but only the other replies show whether a
// consumer went on to skip a message, whether a message ever left the log, and whether it is lost.
func (p *Partition) Reclassify(v *Violation) {
	if len(v.names) != 1 || p.Kind == Queue || p.Protocol {
		return
	}
	n := slices.IndexFunc(p.all, func(m *message) bool { return m.payload == v.names[0] })
	if n < 0 || p.all[n].append == noOp {
		return
	}
	m, wrong := p.all[n], &p.Ops[v.Ops[len(v.Ops)-1]]
	switch {
	case v.Class == FreshSkipped && consumes(wrong) && !p.deliversBeyond(wrong, m):
		v.Class = ConsumerStuck
	case v.Class == PurgedReturned:
		p.reclassifySpared(v, m)
	case v.Class == LostAppend && wrong.F == operation.Poll && wrong.Ask.Strategy == op.Last && len(wrong.Answer.Records) > 0:
		if wrong.Ask.Key == operation.NewConsumer || m.needed > wrong.Return {
			v.Class = WrongStart
			v.Note = fmt.Sprintf("the poll for the newest messages began at %s, and left out the newer message %s", operation.Printable(wrong.Answer.Records[0].Payload), m)
		}
	}
}

// deliversBeyond reports whether the given poll, or a later one of its consumer, shows that the consumer
// has moved past message m.
func (p *Partition) deliversBeyond(poll *operation.Op, m *message) bool {
	newer := func(other *message) bool {
		if other.at != unknown && m.at != unknown && !p.reusesOffsets() {
			return other.at > m.at
		}
		return other.id > m.id
	}
	for i := range p.Ops {
		o := &p.Ops[i]
		if consumes(o) && o.Ask.Key == poll.Ask.Key && o.Return >= poll.Call && slices.ContainsFunc(p.of[i], newer) {
			return true
		}
	}
	return m.at != unknown && offsetOf(poll.Answer.Position) > m.at
}

// reclassifySpared handles a message that was read after a purge had to remove it. If that purge itself
// reported too few removals, nothing shows that the message ever left.
func (p *Partition) reclassifySpared(v *Violation, m *message) {
	for _, i := range v.Ops {
		purge := &p.Ops[i]
		if purge.F != operation.Purge || !granted(purge) || purge.Answer.Count == nil || !purgeSelects(purge, m) {
			continue
		}
		if count := int(*purge.Answer.Count); count < p.leastRemoved(i) {
			v.Class, v.Note = NotPurged, fmt.Sprintf("%s was read although the purge had to remove it; the purge counted only %d", m, count)
		}
		return
	}
}

// leastRemoved returns a lower bound on the number of messages that purge i had to remove.
func (p *Partition) leastRemoved(i int32) (n int) {
	purge := &p.Ops[i]
	earlier := p.effectiveByCall(func(o *operation.Op) bool { return o != purge && o.Removes() && !refused(o) && o.Call <= purge.Return })
	for _, m := range p.all {
		mayBeGone := (p.Retention || p.Limits.isSet()) && m.needed < purge.Call || slices.ContainsFunc(earlier, func(j int32) bool {
			o := &p.Ops[j]
			return m.append == noOp || o.Return >= p.Ops[m.append].Call && (o.F != operation.Purge || m.at == unknown || purgeSelects(o, m))
		})
		if m.stored < purge.Call && purgeSelects(purge, m) && !mayBeGone {
			n++
		}
	}
	return n - keep(purge)
}

// purgeSelects reports whether message m matches the subject and the cutoff of a purge.
func purgeSelects(purge *operation.Op, m *message) bool {
	below := offsetOf(purge.Ask.At)
	return matches(purge.Ask.Subject, m.subject) && (below <= 0 || m.at != unknown && m.at < below)
}
