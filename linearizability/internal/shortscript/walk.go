package shortscript

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/model/operation"
)

// Walks returns count scripts of up to n steps, which are chosen at random with a fixed seed. They have any
// number of purges, so they show the bugs that need more repetitions than a complete search can reach.
func (s *Space) Walks(count, n int) (scripts []*Script) {
	free := *s
	free.walking, free.nodes = true, map[nodeKey]*node{}
	random := rand.New(rand.NewPCG(uint64(count), uint64(n)))
	for len(scripts) < count && !s.Empty() {
		script := emptyScript(fmt.Sprint("walk ", len(scripts), " "))
		for range n {
			if next := free.nextOfWalk(script, random); next != nil {
				script = next
			}
		}
		scripts = append(scripts, script)
	}
	return slices.DeleteFunc(scripts, func(script *Script) bool { return !s.isComplete(script) })
}

// nextOfWalk continues a script with a step that changes something, or returns nil. Each kind of step is equally
// likely, except that appends keep up with the purges.
func (s *Space) nextOfWalk(script *Script, random *rand.Rand) *Script {
	at := s.stateAfter(script)
	choices := slices.DeleteFunc(s.extensions(script), func(next *Script) bool { return next.idle || at.isUnpredictable(script, next.step) })
	var kinds []string
	for _, next := range choices {
		if !slices.Contains(kinds, next.kind()) {
			kinds = append(kinds, next.kind())
		}
	}
	if len(kinds) == 0 {
		return nil
	}
	kind := kinds[random.IntN(len(kinds))]
	if random.IntN(len(at.Stored)+2) == 0 {
		kind = kinds[0] // that of an append, which is the first row of operation.Kinds
	}
	choices = slices.DeleteFunc(choices, func(next *Script) bool { return next.kind() != kind })
	return choices[random.IntN(len(choices))]
}

// isUnpredictable reports whether a correct broker may leave the client with other deliveries after a step than
// the model does. A later ack could then name a message that the client does not hold.
func (at *state) isUnpredictable(script *Script, step Step) bool {
	switch step.F {
	case operation.Poll:
		return at.returned != 0 && *step.Ask.Max != wholePull // brokers order returned messages differently
	case operation.Settle, operation.Return:
		closed := slices.ContainsFunc(script.Steps(), func(s Step) bool { return s.F == Close }) // its returns may be late
		return closed || step.F == operation.Return && at.redelivered != 0                       // a delivery limit may drop the message
	}
	return false
}
