package shortscript

// NovelSteps is the length of a theme's longest novel scripts. Storage has the fewest kinds of step.
func NovelSteps(theme Theme) int {
	switch theme {
	case Storage:
		return 6
	case Transfer, ConsumerTransfer:
		return OutageSteps
	}
	return 5
}

// removalSteps is the number of steps that the messages of a novel script must leave for other requests.
const removalSteps = 2

// novelty is the state of the search for novel scripts.
type novelty struct {
	// levels[n] holds the novel scripts of n steps, and frontier the sequences that the next level extends.
	levels   [][]*Script
	frontier []*Script
	// covered holds the traits of the novel scripts, and reached the states of all sequences so far.
	covered map[trait]bool
	reached map[string]bool
}

// Novel returns those scripts of exactly n steps whose last step has a trait that no earlier novel script has.
// It changes the stored messages in a new way, meets a new state, or ends a new sequence of kinds of step.
//
// They are a small subset of Scripts(n), and cheap to list, because only one path to each state is extended.
func (s *Space) Novel(n int) []*Script {
	steps := NovelSteps(s.theme)
	if s.novelty == nil {
		s.novelty = &novelty{levels: [][]*Script{nil}, frontier: s.levels[0], covered: map[trait]bool{}, reached: map[string]bool{}}
	}
	if n > steps || s.Empty() {
		return nil
	}
	for v := s.novelty; len(v.levels) <= n; {
		var novel, frontier []*Script
		for _, script := range v.frontier {
			for _, next := range s.extensions(script) {
				to := s.nodeAfter(next)
				if to.client.appended > steps-removalSteps {
					continue
				}
				next.traits = s.traits(next, to.client)
				runs := s.isComplete(next) && addAll(v.covered, next.traits...)
				if runs {
					novel = append(novel, next)
				}
				if addAll(v.reached, to.outline) || runs && !next.idle {
					frontier = append(frontier, next)
				}
			}
		}
		v.levels, v.frontier = append(v.levels, novel), frontier
	}
	return s.novelty.levels[n]
}

// addAll adds keys to a set, and reports whether one was missing.
func addAll[K comparable](set map[K]bool, keys ...K) (added bool) {
	for _, key := range keys {
		added, set[key] = added || !set[key], true
	}
	return added
}
