package meta

import (
	"cmp"
	"slices"

	"purgelab/impl/evidence"
	"purgelab/model/op"
)

// This file recovers a partition after a majority of its replicas may have lost writes. Every
// step goes through the plane's log, so all replicas see the same order and the same outcome:
//
//	suspect   A machine reports that its replica may have lost writes, and which log its disk
//	          holds. A report that the replica has rejoined withdraws that.
//	seal      A majority of the machines is suspect, so the incarnation ends. Each replica
//	          that learns of the seal stops for good, and then reports its log.
//	begin     Every machine has reported since the seal, a majority of them with an intact
//	          log of their own, or an operator forces the step. The next incarnation
//	          continues from the best log: the one with the greatest (term, op) in the
//	          latest incarnation that any machine reports.
//	amend     A machine that had no intact log of its own reports one, because its disk or
//	          its store is back. The next incarnation may then be able to begin.
//	baseless  The chosen machine has lost that log and no other has a copy, so the new
//	          incarnation ends too. Machines without a copy report their earlier logs, and
//	          the next best log is chosen.
//
// Sealing a partition that could have continued loses nothing: the best log holds every
// committed op, as the log of an election's winner does.

// Standing is a machine's report on the recovery status of its replica of a partition.
type Standing struct {
	Machine int  `cbor:"1,keyasint"`
	Suspect bool `cbor:"2,keyasint,omitempty"`
	// Sealed means that the replica has stopped for good, so that Evidence is final.
	Sealed   bool              `cbor:"3,keyasint,omitempty"`
	Evidence evidence.Evidence `cbor:"4,keyasint,omitempty"`
	// Copied means that the log was copied from another replica, so it does not count towards a
	// majority.
	Copied bool `cbor:"5,keyasint,omitempty"`
	// Of is set if Evidence describes the log of an older incarnation, because this machine never
	// received the base log of the current one.
	Of op.Incarnation `cbor:"6,keyasint,omitempty"`
	// Baseless means that this machine held the current incarnation's base log and has lost it.
	Baseless bool `cbor:"7,keyasint,omitempty"`
}

// above reports whether report x describes a better log than report y: a log of a later
// incarnation, or a more up-to-date log of the same incarnation.
func (x *Standing) above(y *Standing) bool {
	a, b := x.Evidence, y.Evidence
	if a.Intact && b.Intact && x.Of != y.Of {
		return y.Of != 0 && (x.Of == 0 || x.Of > y.Of)
	}
	return a.Above(b)
}

// vouches reports whether the machine that sent report x has an intact log that it wrote itself,
// rather than copied from other replicas. Only such a log is sure to hold what the machine
// acknowledged.
func (x *Standing) vouches() bool { return x.Evidence.Intact && !x.Copied }

// amendedBy reports whether x may replace the report in which a machine described its log of p
// after the incarnation ended. Such a report is normally final. The exception is one whose log was
// damaged, missing or only copied from a peer. x replaces it if x shows an intact original log, or
// a more up-to-date log.
func (p *Partition) amendedBy(x *Standing) bool {
	i := p.standing(x.Machine)
	if i < 0 || !x.Sealed {
		return false
	}
	last := &p.Standings[i]
	return last.Sealed && !last.vouches() && (x.vouches() || x.above(last))
}

// Source identifies the log that a new incarnation starts from. It names the incarnation that wrote
// the log, the machine that holds it, and the term and number of its last op. The field Machine is
// 0 if no log survived.
type Source struct {
	From    op.Incarnation `cbor:"1,keyasint,omitempty"`
	Machine int            `cbor:"2,keyasint,omitempty"`
	Term    uint64         `cbor:"3,keyasint,omitempty"`
	Last    op.Number      `cbor:"4,keyasint,omitempty"`
	// Forced means that even fsynced ops may be lost: an operator did not wait for all reports,
	// or too few logs survived.
	Forced bool `cbor:"5,keyasint,omitempty"`
}

// suspect reports whether the given machine has told the metadata plane that its replica of p may
// have lost acknowledged writes.
func (p *Partition) suspect(machine int) bool {
	i := p.standing(machine)
	return i >= 0 && p.Standings[i].Suspect
}

func (p *Partition) standing(machine int) int {
	return slices.IndexFunc(p.Standings, func(s Standing) bool { return s.Machine == machine })
}

// heard reports whether x, a replica's report of lost data or of where its log ends, adds nothing
// to what the metadata plane has already recorded for partition p.
func (p *Partition) heard(x *Standing) bool {
	i := p.standing(x.Machine)
	if p.Sealed {
		return i >= 0 && p.Standings[i].Sealed && !p.amendedBy(x)
	}
	var shown Standing
	if i >= 0 {
		shown = p.Standings[i]
	}
	return shown.Suspect == x.Suspect && shown.Baseless == x.Baseless
}

// baseless reports whether the current incarnation of p has lost its starting point: the previous
// incarnation's log is gone from the machine that was to supply it.
func (p *Partition) baseless() bool {
	return slices.ContainsFunc(p.Standings, func(s Standing) bool { return s.Baseless })
}

// MajoritySuspect reports whether so many machines may have lost data that the rest cannot form a
// quorum.
func (s *State) MajoritySuspect(p *Partition) bool {
	n := 0
	for _, m := range s.machines {
		if p.suspect(m) {
			n++
		}
	}
	return 2*n >= len(s.machines)
}

// report records a machine's report on the recovery status of its replica of p.
func (s *State) report(p *Partition, x Standing) {
	if p.Sealed && !x.Sealed {
		return // the report predates the machine's seal
	}
	i := p.standing(x.Machine)
	switch {
	case i < 0:
		p.Standings = append(slices.Clip(p.Standings), x)
	case !p.Standings[i].Sealed: // a sealed report is final, unless State.standing removed it
		p.Standings = slices.Clone(p.Standings)
		p.Standings[i] = x
	}
	s.begin(p, false)
}

// seal ends the current incarnation of p, which makes its replicas stop. It discards their earlier
// reports. Each must now report where its log ends, so that the next incarnation can start from the
// most up-to-date log.
func (s *State) seal(p *Partition) {
	if !p.Sealed {
		p.Sealed, p.Standings = true, nil
	}
}

// begin starts the next incarnation of a stopped (sealed) partition from its most up-to-date log.
// Unless forced, it does nothing until every machine has reported where its log ends and a majority
// of those logs are intact originals.
func (s *State) begin(p *Partition, forced bool) {
	source, safe := s.Choose(p)
	if !p.Sealed || !forced && !safe {
		return
	}
	if source.Forced = forced; forced {
		p.Forced = p.Incarnation
	}
	p.Source = source
	p.advance(s.restored.Incarnation)
	p.Sealed, p.Standings = false, nil
}

// Choose picks the log from which the next incarnation of a stopped (sealed) partition would start:
// the most up-to-date one that its replicas have reported so far. The second result is true if that
// log is known to hold every op that was acknowledged as fsynced.
func (s *State) Choose(p *Partition) (source Source, safe bool) {
	answered, shown := 0, 0
	var best Standing
	for _, m := range s.machines {
		i := p.standing(m)
		if i < 0 {
			continue
		}
		answered++
		if x := p.Standings[i]; x.Evidence.Intact && !s.defectIgnoreSuspect(&x) {
			if x.vouches() {
				shown++
			}
			if x.above(&best) {
				best = x
			}
		}
	}
	enough := answered == len(s.machines) || s.defectBeginEarly()
	few := 2*shown <= len(s.machines) && !s.defectBeginWithMinority()
	return Source{From: cmp.Or(best.Of, p.Incarnation), Machine: best.Machine, Term: best.Evidence.Term, Last: best.Evidence.Last}, enough && !few
}

// standing applies either of two commands that recover a partition from lost writes. A ReportStanding
// command records whether a replica may have lost data, and where its log ends. A SealPartition command
// ends the current incarnation. Each affects only the incarnation that it names.
func (s *State) standing(r *Request) Result {
	p, refusal := s.existing(r)
	if p == nil {
		s.defectBeginAgain(r)
		return refusal
	}
	if r.Kind == SealPartition {
		s.seal(p)
	} else {
		if r.version2 && p.amendedBy(r.Standing) {
			i := p.standing(r.Standing.Machine)
			p.Standings = slices.Concat(p.Standings[:i], p.Standings[i+1:])
		}
		s.report(p, *r.Standing)
	}
	return p.result()
}
