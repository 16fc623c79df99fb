package scenario

import (
	"purgelab/impl/vfs/faultfs"
)

// armedRule is a disk fault rule in force on a machine, and the line that added it.
type armedRule struct {
	rule faultfs.Rule
	line int
}

// addRule arms a disk fault and records when it fires.
func (w *partition) addRule(n *node, rule faultfs.Rule, line int) {
	n.Faults.Add(rule)
	n.rules = append(n.rules, armedRule{rule, line})
	n.Faults.Hit = func(hit *faultfs.Error) {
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

// unfired returns the indexes of the "arm" and "fault" steps whose injected fault never hit a disk
// call.
func (w *partition) unfired() []int {
	var steps []int
	for i, step := range w.s.Steps {
		if (step.verb == "arm" || step.verb == "fault") && !w.fired[step.Line] {
			steps = append(steps, i)
		}
	}
	return steps
}
