package meta

import "purgelab/model/op"

// The state is rebuilt from the journal, so a command must keep the effect that it had
// when it was written. A rule that changes an effect therefore applies only to commands of
// version 2. A replica that knows only version 1 stops at such a command instead of reaching
// another state. The leader uses version 2 only where the rules may differ, so that old and new
// replicas can otherwise run together.

// Version2 reports whether command r is stored in the metadata log in format version 2. Rules that
// were added after version 1 apply only to such commands, so that replaying an old log gives the
// same state.
func (r *Request) Version2() bool { return r.version2 }

// needsVersion2 reports whether r must be logged in version 2 of the command format, because a replica
// that knows only version 1 could apply it differently. That concerns re-created topics, the exemption
// of internal topics from the partition limit, and corrected reports of a replica's log.
func (m *Machine) needsVersion2(r *Request) bool {
	switch r.Kind {
	case CreateTopic:
		_, deleted := m.state.deleted[r.Name]
		return deleted || m.deleting[r.Name] || m.state.countsInternal(r.Spec)
	case ReportStanding:
		p := m.state.Partition(r.Partition)
		return p != nil && p.Incarnation == r.Incarnation && p.amendedBy(r.Standing)
	}
	return false
}

// propose proposes command r to Raft, tagged with the current value of m.counter so that it can be
// recognized when it commits. It returns op.OK, or the error code with which the command is refused.
func (m *Machine) propose(r Request) op.Code {
	// Ops of earlier terms that are not applied yet might delete a topic.
	if own := m.node.Status().OwnTermEntry; r.Kind == CreateTopic && (own == 0 || m.applied < own) {
		return op.Transient
	}
	r.version2 = m.needsVersion2(&r)
	if m.node.Propose(encode(&command{Origin: m.origin, Number: m.counter, Request: r})) != nil {
		return op.Transient
	}
	if r.Kind == DeleteTopic {
		m.deleting[r.Name] = true
	}
	return op.OK
}
