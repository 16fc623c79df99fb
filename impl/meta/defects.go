package meta

import (
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/evidence"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// defectIgnoreLostDisk makes a metadata replica whose disk was replaced restart empty under its
// original member ID, instead of rejoining under a new one.
func (c *Config) defectIgnoreLostDisk() bool { return c.Defects.Has(defect.PlaneForgets) }

// defectRepeatIntent executes a retried purge command again, instead of returning the saved reply.
func (s *State) defectRepeatIntent(r *Request) bool {
	return s.defects.Has(defect.IntentRepeated) && r.Kind == PurgePartition
}

// defectFailTogether makes a topic purge that failed for one partition report that failure for all
// partitions.
func (s *State) defectFailTogether(results []Result) {
	if !s.defects.Has(defect.TopicFailsTogether) {
		return
	}
	if i := slices.IndexFunc(results, func(r Result) bool { return r.Code != op.OK }); i >= 0 {
		code := results[i].Code
		for k := range results {
			results[k] = Result{Partition: results[k].Partition, Code: code}
		}
	}
}

// defectIgnoreSuspect reports whether an injected bug ignores report x when choosing the log that a
// new incarnation starts from. The bug ignores replicas that may have lost acknowledged writes,
// although one of them may still have the most up-to-date log.
func (s *State) defectIgnoreSuspect(x *Standing) bool {
	return x.Suspect && s.defects.Has(defect.SuspectsUnheard)
}

// defectBeginWithMinority lets a partition's next incarnation begin although a majority of its
// replicas have lost their logs.
func (s *State) defectBeginWithMinority() bool { return s.defects.Has(defect.FewShown) }

// defectBeginEarly lets a partition's next incarnation begin before every machine has reported which
// log it holds.
func (s *State) defectBeginEarly() bool { return s.defects.Has(defect.TwoIncarnations) }

// defectBeginAgain makes the metadata plane change its mind about which log a partition's
// incarnation continues from, after that incarnation has begun. It does so when a late report
// describes a more up-to-date log.
func (s *State) defectBeginAgain(r *Request) {
	if !s.defectBeginEarly() || r.Kind != ReportStanding || !r.Standing.Sealed {
		return
	}
	p, e := s.Partition(r.Partition), r.Standing.Evidence
	if p == nil || p.Deleted || p.Incarnation != r.Incarnation+1 || p.Incarnation <= p.First {
		return
	}
	if e.Above(evidence.Evidence{Intact: true, Term: p.Source.Term, Last: p.Source.Last}) {
		p.Source = Source{From: p.Source.From, Machine: r.Standing.Machine, Term: e.Term, Last: e.Last}
	}
}
