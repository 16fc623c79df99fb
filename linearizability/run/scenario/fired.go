package scenario

import (
	"purgelab/impl/vfs/faultfs"
)

// armedRule is an active disk fault on a simulated machine, with the number of the line in the
// scenario file that injected it.
type armedRule struct {
	rule faultfs.Rule
	line int
}

// addRule arms a disk fault and records when it fires.
func (w *partition) addRule(n *node, rule faultfs.Rule, line int) {
	n.Faults.Add(rule)
	n.rules = append(n.rules, armedRule{rule, line})
	n.Faults.Hit = func(hit *faultfs.Error) {
		w.watch.FaultHit(n.ID, hit.Label)
		// A hit identifies its rule by value. Among equal rules, the oldest fires first.
		for _, armed := range n.rules {
			if armed.rule == hit.Rule && !w.fired[armed.line] {
				w.fired[armed.line] = true
				return
			}
		}
	}
}

// mend removes the disk faults of a machine.
func (w *partition) mend(n *node) string {
	n.Faults.Clear()
	n.rules = nil
	return ""
}

// injects reports whether a verb waits for a disk call: "arm" crashes the machine there, and "fault" spoils the call.
func injects(verb string) bool { return verb == "arm" || verb == "fault" }

// unfired returns the indexes of the steps whose fault had to fire, and has not.
func (w *partition) unfired() []int {
	var steps []int
	for i, step := range w.s.Steps {
		if injects(step.verb) && !step.optional && !w.fired[step.Line] {
			steps = append(steps, i)
		}
	}
	return steps
}
