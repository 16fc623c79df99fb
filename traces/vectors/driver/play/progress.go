package play

import "sync/atomic"

// Progress says how far a round of runs has got.
type Progress struct {
	Round       string
	Done, Total int
}

// A roundCounter counts the work of one round.
type roundCounter struct {
	report func(Progress)
	round  string
	total  int
	done   atomic.Int64
}

func (s *schedule) newProgress(round string, total int) *roundCounter {
	return &roundCounter{report: s.options.Progress, round: round, total: total}
}

func (p *roundCounter) step() {
	if done := p.done.Add(1); p.report != nil {
		p.report(Progress{p.round, int(done), p.total})
	}
}
