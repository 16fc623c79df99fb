package crashpoints

import (
	"runtime"
	"slices"
	"strings"

	"purgelab/impl/vfs"
)

// trait is something that a fault can be the first to have. A guide sets only some of its fields.
type trait struct {
	kind      Kind
	line      uintptr // a line of the implementation that is on the stack
	label     vfs.Label
	file      string
	profile   *profile
	situation *situation
	circumstances
}

// guide says what is new about a fault. The guided search makes one pass over some setups for each guide,
// and runs the faults that have a trait which no earlier one had.
type guide struct {
	replicas int // of the setups
	// trait returns the trait of a first fault that the guide adds to those of lineTraits, if any.
	trait func(s *setup, p *place, k Kind) (trait, bool)
}

var guides = []guide{
	// What an error leaves behind may harm only a certain request. One replica shows that at the least cost.
	{1, func(s *setup, p *place, k Kind) (trait, bool) {
		x := trait{kind: k, label: p.Label, profile: s.profile, circumstances: circumstances{next: p.next, empty: p.empty}}
		return x, (k == FailBefore || k == FailAfter || k == ProcessAfter) && changes(&p.Call) && !p.starting && !s.situation.damages
	}},
	// The others must go on when a machine is lost at any step of any recovery, and it must catch up later.
	{3, func(s *setup, p *place, k Kind) (trait, bool) {
		x := trait{kind: k, label: stepOf(p.Label), situation: s.situation, circumstances: circumstances{next: p.next, leading: p.leading, repeats: p.repeats}}
		return x, k == LastingCrash && p.duringEvent && !p.starting
	}},
}

// stepOf returns the first two parts of a label, which name a step of several calls.
func stepOf(label vfs.Label) vfs.Label {
	parts := strings.SplitN(string(label), ".", 3)
	return vfs.Label(strings.Join(parts[:min(2, len(parts))], "."))
}

// lineTraits returns the traits that count in every pass and for every fault of a case. Each line that
// leads to a call sees each kind of fault, also a line that only a recovery runs. So does each kind of file
// that a call is made for. lines are innermost first.
func lineTraits(p *place, k Kind, lines []uintptr) (traits []trait) {
	switch {
	case k == ProcessBefore || k == PowerBefore && p.Op != "sync" && p.Op != "syncdir":
		return nil // it leaves the same disk as a crash after the previous call
	case k.lasts():
		return []trait{{kind: k, label: p.Label, file: p.file, circumstances: circumstances{leading: p.leading}}}
	}
	for _, line := range lines {
		traits = append(traits, trait{kind: k, line: line})
	}
	return append(traits, trait{kind: k, label: p.Label, file: p.file})
}

// novelty is what the passes of a guided search have covered.
type novelty struct {
	every, count int // one in every new faults is tried; count is their number so far
	seen         map[trait]bool
	ours         map[uintptr]bool // see inImplementation
}

// guided returns the strategy of one pass.
func (n *novelty) guided(g *guide) strategy {
	// A visit is all that a guide can see of a call, so a repeated one has nothing new.
	type visit struct {
		path     uint64
		replicas int
		first    bool
		trait
	}
	visited := map[visit]bool{}
	return strategy{depth: maxFaults, stacks: true, next: func(t *trial) (faults []*Point) {
		s, first := t.setup, len(t.points) == 0
		for i := range t.log {
			p := &t.log[i]
			v := visit{p.path, s.replicas, first, trait{0, 0, p.Label, p.file, s.profile, s.situation, p.circumstances}}
			if visited[v] {
				continue
			}
			visited[v] = true
			lines := slices.DeleteFunc(p.stack, func(line uintptr) bool { return !inImplementation(n.ours, line) })
			for k := range allKinds {
				if !t.allows(k, &p.Call) {
					continue
				}
				traits := lineTraits(p, k, lines)
				if x, ok := g.trait(s, p, k); ok && first {
					traits = append(traits, x)
				}
				before := len(n.seen)
				for _, x := range traits {
					n.seen[x] = true
				}
				if len(n.seen) == before {
					continue
				}
				if n.count++; n.count%n.every == 0 {
					faults = append(faults, p.fault(k))
				}
			}
		}
		return faults
	}}
}

// inImplementation reports whether a program counter lies in the code under test. known caches the answers.
func inImplementation(known map[uintptr]bool, line uintptr) bool {
	is, ok := known[line]
	if !ok {
		frame, _ := runtime.CallersFrames([]uintptr{line}).Next()
		name, inside := strings.CutPrefix(frame.Function, "purgelab/impl/")
		is = inside && !strings.HasPrefix(name, "host.") && !strings.HasPrefix(name, "engine/store/memstore.")
		known[line] = is
	}
	return is
}
