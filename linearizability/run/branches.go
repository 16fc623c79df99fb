package run

import (
	"cmp"
	"errors"
	"math/rand/v2"

	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/search"
)

// The branches of a run only change its fault plan. The plan and the workload that a run writes therefore repeat it without
// them, and whatever reads or shrinks those files needs to know nothing of a search.

func (s *Settings) checkBranches() error {
	if s.Branches != "" && s.planned() {
		return errors.New("branches: cannot be combined with a fault plan; the plan that a run writes already has the faults of its branches")
	}
	_, err := search.Parse(s.Branches, s.Replicas)
	return err
}

// drawBranched generates the run's fault plan, and applies its branches.
func (s *Settings) drawBranched() (*faults.Plan, error) {
	p, err := s.draw(s.Seed, faults.Class(s.Faults))
	if err != nil {
		return nil, err
	}
	branches, err := search.Parse(s.Branches, s.Replicas)
	for _, b := range branches {
		r := rand.New(rand.NewPCG(s.Seed, uint64(b.At)<<32|uint64(b.Draw)))
		p = p.Branch(s.target(), b.Moment, r, func(class faults.Class) *faults.Plan {
			other, drawErr := s.draw(r.Uint64(), cmp.Or(class, faults.Class(s.Faults)))
			err = errors.Join(err, drawErr)
			return cmp.Or(other, new(faults.Plan))
		})
		if !s.rejoins() {
			p = p.Keeping()
		}
	}
	return p, err
}

// forRun returns the settings of one run of a sweep whose settings are s. branch is nil unless it is a branch of a search.
func (s Settings) forRun(number uint64, branch *search.Recipe) Settings {
	s.Seed = number
	if branch != nil {
		s.Seed, s.Branches = branch.Seed, branch.Branches
	}
	return s
}
