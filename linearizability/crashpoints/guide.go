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
	appends   int // before the event
	circumstances
}

// guide says what is new about a fault. The guided search makes one pass over some setups for each guide,
// and runs the faults that have a trait which no earlier one had.
type guide struct {
	replicas int // of the setups
	// traits returns the traits of a first fault that the guide adds to those of lineTraits.
	traits func(s *setup, p *place, k Kind) []trait
	// urgent, if not nil, selects the faults that are tried first. The others wait for the last setup.
	urgent func(*Point) bool
}

var guides = []guide{
	{replicas: 1, traits: leftoverTraits},
	{replicas: 3, traits: outageTraits, urgent: func(p *Point) bool {
		return p.Kind == ProcessAfter || p.Kind == LastingCrash && inTransfer(p.At.Label)
	}},
}

// leftoverTraits pairs each error with each class of next request, because what the error leaves behind may
// harm only one of them. One replica shows that at the least cost.
func leftoverTraits(s *setup, p *place, k Kind) []trait {
	if k != FailBefore && k != FailAfter && k != ProcessAfter || !changes(&p.Call) || p.starting || s.situation.damages {
		return nil
	}
	if p.next == "event" || p.full || s.profile.padding > 0 { // the request comes late, or the case only takes longer
		return nil
	}
	return []trait{{kind: k, label: p.Label, profile: s.profile, circumstances: circumstances{next: p.next, empty: p.empty}}}
}

// outageTraits loses a machine at each step of each recovery. The others must go on, and it must catch up
// later. A sender is left with an unfinished transfer, which each class of request then meets in each profile.
func outageTraits(s *setup, p *place, k Kind) []trait {
	if k != LastingCrash || !p.duringEvent || p.starting {
		return nil
	}
	traits := []trait{{kind: k, label: stepOf(p.Label), situation: s.situation, circumstances: circumstances{leading: p.leading, repeats: p.repeats}}}
	if inTransfer(p.Label) {
		x := trait{kind: k, label: stepOf(p.Label), profile: s.profile, appends: min(s.appends(), 2)}
		x.next, x.copying = p.next, p.copying
		traits = append(traits, x)
	}
	return traits
}

func inTransfer(label vfs.Label) bool { return strings.HasPrefix(string(label), "transfer.") }

// stepOf returns the first two parts of a label, which name a step of several calls.
func stepOf(label vfs.Label) vfs.Label {
	parts := strings.SplitN(string(label), ".", 3)
	return vfs.Label(strings.Join(parts[:min(2, len(parts))], "."))
}

// lineTraits returns the traits that count in every pass and for every fault of a case. Each line that
// leads to a call sees each kind of fault, also a line that only a recovery runs. So does each kind of file
// that a call is made for, in a member, in one that joins, and in one that has no base yet.
func lineTraits(p *place, k Kind, lines []uintptr) (traits []trait) {
	switch {
	case k == ProcessBefore || k == PowerBefore && p.Op != "sync" && p.Op != "syncdir":
		return nil // it leaves the same disk as a crash after the previous call
	case k.lasts() && !k.alters():
		return []trait{{kind: k, label: p.Label, file: p.file, circumstances: circumstances{leading: p.leading}}}
	}
	for _, line := range lines {
		x := trait{kind: k, line: line}
		if k == ProcessAfter || k.alters() { // a line that loops over files meets a different one each time
			x.file = p.file
		}
		traits = append(traits, x)
	}
	return append(traits, trait{kind: k, label: p.Label, file: p.file, circumstances: circumstances{joining: p.joining, copying: p.copying}})
}

// novelty is what the passes of a guided search have covered.
type novelty struct {
	every, count int              // one in every new faults is tried; count is their number so far
	seen         map[trait]bool   // true if a first fault had the trait
	ours         map[uintptr]bool // see inImplementation
}

// cover notes the traits of a fault, and reports whether any is new. A trait of a later fault stays new for
// a first one, because the earlier faults of a case can hide its effect.
func (n *novelty) cover(traits []trait, first bool) (isNew bool) {
	for _, x := range traits {
		if asFirst, seen := n.seen[x]; !seen || first && !asFirst {
			n.seen[x], isNew = first, true
		}
	}
	return isNew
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
	return strategy{depth: maxFaults, stacks: true, urgent: g.urgent, next: func(t *trial) (faults []*Point) {
		s, first := t.setup, len(t.points) == 0
		for i := range t.log {
			p := &t.log[i]
			v := visit{p.path, s.replicas, first, trait{0, 0, p.Label, p.file, s.profile, s.situation, s.appends(), p.circumstances}}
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
				if first {
					traits = append(traits, g.traits(s, p, k)...)
				}
				if !n.cover(traits, first) {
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
