package bugreport

import (
	"fmt"
	"slices"

	"purgelab/internal/text"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// addPasses adds the script's step i, which is script.Clean. Its appends have no rows of their own, but a read of it
// that shows the violation does.
func (l *stepList) addPasses(i int) {
	step := adapter.ReportStep{Action: adapter.Clean, Blocked: l.Script.HasOpenTransaction(i)}
	var spares []op.Payload
	var reads []int
	for _, line := range l.Played[i].Lines {
		switch o := l.ops[line]; {
		case o == nil || line > l.last:
		case o.F != operation.Append:
			reads = append(reads, line)
		case o.HasAnswer():
			spares = append(spares, o.Ask.Payloads...)
		}
	}
	step.Spares = slices.Collect(slices.Chunk(spares[:len(spares)-len(spares)%traffic.SparesPerPass], traffic.SparesPerPass))
	wait := "wait until the first is gone"
	if step.Blocked {
		wait = fmt.Sprint("wait ", traffic.BlockedPass)
	}
	step.Text = fmt.Sprintf("Let the cleaner run %s. Each time, append two messages with the key %s, close their segment with a third after %s, and %s.",
		text.Plural(len(step.Spares), "time"), code(adapter.SpareKey), l.Topic.Profile.SegmentAge, wait)
	l.add(step)
	l.addOwnRequests(reads)
}

// comparison returns the last step of a report on replicas whose keys differ.
func comparison(number int) adapter.ReportStep {
	return adapter.ReportStep{Number: number, Action: adapter.CompareKeys, Text: "Read the committed messages of each replica, for example " +
		"after making it the leader. Compare the last value of each key, and the last stable offset."}
}
