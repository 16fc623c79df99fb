// Package evidence decides whether a replica's log counts when a partition has lost its majority.
//
// The next incarnation starts from the most up-to-date log that any machine reports. It is sure to
// hold every acknowledged op only if the logs of a majority count. A replica gathers Facts about a
// log, from its memory or from its disk, and Judge alone says what the log is worth.
package evidence

import "purgelab/model/op"

// Evidence is what a machine tells the metadata plane of a log: it ends at op Last of term Term. If
// Intact is false, the machine has no usable log.
type Evidence struct {
	Intact bool      `cbor:"1,keyasint,omitempty"`
	Term   uint64    `cbor:"2,keyasint,omitempty"`
	Last   op.Number `cbor:"3,keyasint,omitempty"`
}

// Above reports whether log e is more up to date than o, as Raft compares logs in an election.
func (e Evidence) Above(o Evidence) bool {
	if e.Intact != o.Intact {
		return e.Intact
	}
	return e.Term > o.Term || e.Term == o.Term && e.Last > o.Last
}

// Log is a log that ends at op Last of term Term, and what is known about it. The zero value is no log.
type Log struct {
	Term uint64
	Last op.Number
	Facts
}

// Worth returns Judge's verdict on l, without the reason.
func (l Log) Worth() Worth {
	worth, _ := Judge(l.Facts)
	return worth
}

// Evidence describes l as a log that is intact if it is worth at least the given amount.
func (l Log) Evidence(least Worth) Evidence {
	return Evidence{Intact: l.Worth() >= least, Term: l.Term, Last: l.Last}
}
