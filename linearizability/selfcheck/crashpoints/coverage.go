package crashpoints

import (
	"runtime"
	"slices"
	"strings"

	"purgelab/impl/vfs"
)

// feature is a unit of coverage, as in a fuzzer: a kind of fault together with some facts about where it
// is injected. Each function that builds features sets only the fields that it wants to tell apart.
type feature struct {
	kind      Kind
	line      uintptr // a program counter in package impl that is on the stack
	label     vfs.Label
	file      string
	profile   *profile
	situation *situation
	setup     *setup
	ended     int // incarnations before the script
	appends   int // before the event
	callContext
}

// pass is one pass of the guided search over a sample of setups. It runs each fault that has a feature
// that no earlier fault had.
type pass struct {
	replicas int // the cluster size
	// features returns the features of the first fault of a case, in addition to commonFeatures.
	features func(s *setup, p *recordedCall, k Kind) []feature
	// priority, if not nil, selects the faults that run first. The others run after the last setup.
	priority func(*Point) bool
}

var passes = []pass{
	{replicas: 1, features: nextRequestFeatures},
	{replicas: 3, features: outageFeatures, priority: func(p *Point) bool {
		return p.Kind == ProcessAfter || p.Kind == LastingCrash && inTransfer(p.At.Label)
	}},
}

// nextRequestFeatures combines each failed write with each class of next request, because the partial
// state that a failure leaves may break only one class. A single replica is the cheapest way to test that.
func nextRequestFeatures(s *setup, p *recordedCall, k Kind) []feature {
	if k != FailBefore && k != FailAfter && k != ProcessAfter || !mutates(&p.Call) || p.starting || s.situation.losesData {
		return nil
	}
	if p.next == "event" || p.full || s.profile.padding > 0 { // no request follows at once, or the case is only slower
		return nil
	}
	return []feature{{kind: k, label: p.Label, profile: s.profile, callContext: callContext{next: p.next, empty: p.empty}}}
}

// outageFeatures takes a machine down at each step of each recovery. The others must keep serving, and it
// must catch up later. If the step belongs to a snapshot transfer, the sender is left with an unfinished
// transfer, so the fault is also combined with each profile and each class of next request.
func outageFeatures(s *setup, p *recordedCall, k Kind) []feature {
	if k != LastingCrash || !p.duringEvent || p.starting {
		return nil
	}
	features := []feature{{kind: k, label: stepOf(p.Label), situation: s.situation, callContext: callContext{leading: p.leading, repeats: p.repeats}}}
	if inTransfer(p.Label) {
		x := feature{kind: k, label: stepOf(p.Label), profile: s.profile, appends: min(s.appends(), 2)}
		x.next, x.copying = p.next, p.copying
		features = append(features, x)
	}
	return features
}

func inTransfer(label vfs.Label) bool { return strings.HasPrefix(string(label), "transfer.") }

// stepOf returns the first two parts of a label, which name a step of several calls.
func stepOf(label vfs.Label) vfs.Label {
	parts := strings.SplitN(string(label), ".", 3)
	return vfs.Label(strings.Join(parts[:min(2, len(parts))], "."))
}

// commonFeatures returns the features that every pass uses, for every fault of a case. They inject each
// kind of fault below each call site on the stack, including those that only a recovery reaches. They also
// inject it into each kind of file, separately for a normal replica, one that is rejoining, and one that
// is copying the log of the previous incarnation.
func commonFeatures(p *recordedCall, k Kind, lines []uintptr) (features []feature) {
	switch {
	case k == ProcessBefore || k == PowerBefore && p.Op != "sync" && p.Op != "syncdir":
		return nil // it leaves the same disk as a crash after the previous call
	case k.lasts() && !k.editsFile():
		return []feature{{kind: k, label: p.Label, file: p.file, callContext: callContext{leading: p.leading}}}
	}
	features = make([]feature, 0, len(lines)+1)
	for _, line := range lines {
		x := feature{kind: k, line: line}
		if k == ProcessAfter || k.editsFile() { // a line that loops over files meets a different one each time
			x.file = p.file
		}
		features = append(features, x)
	}
	return append(features, feature{kind: k, label: p.Label, file: p.file, callContext: callContext{joining: p.joining, copying: p.copying}})
}

// featureSet is the coverage that a guided search has reached so far.
type featureSet struct {
	every, count int              // the sampling interval of faults with a new feature, and their number
	seen         map[feature]bool // true if the first fault of a case had the feature
	inImpl       map[uintptr]bool // the cache of inImplementation
}

// add records the features of a fault, and reports whether any is new. A feature that only a second or
// third fault has had is still new for a first fault, because the earlier faults may have masked its
// effect.
func (n *featureSet) add(features []feature, first bool) (isNew bool) {
	for _, x := range features {
		if asFirst, seen := n.seen[x]; !seen || first && !asFirst {
			n.seen[x], isNew = first, true
		}
	}
	return isNew
}

// guided returns the strategy of one pass.
func (n *featureSet) guided(g *pass) strategy {
	// callKey holds all the inputs of the feature functions. A call with a known key has no new feature,
	// so it is skipped.
	type callKey struct {
		stackHash uint64
		replicas  int
		first     bool
		feature
	}
	seenCalls := map[callKey]bool{}
	return strategy{depth: maxFaults, stacks: true, priority: g.priority, furtherFaults: func(t *testCase) (faults []*Point) {
		s, first := t.setup, len(t.points) == 0
		for i := range t.log {
			p := &t.log[i]
			v := callKey{p.stackHash, s.replicas, first, feature{0, 0, p.Label, p.file, s.profile, s.situation, nil, s.ended, s.appends(), p.callContext}}
			if seenCalls[v] {
				continue
			}
			seenCalls[v] = true
			lines := slices.DeleteFunc(p.stack, func(line uintptr) bool { return !inImplementation(n.inImpl, line) })
			for k := range allKinds {
				if !t.allows(k, &p.Call) {
					continue
				}
				features := commonFeatures(p, k, lines)
				if first {
					features = append(features, g.features(s, p, k)...)
				}
				if !n.add(features, first) {
					continue
				}
				n.count++
				if n.count%n.every == 0 {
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
