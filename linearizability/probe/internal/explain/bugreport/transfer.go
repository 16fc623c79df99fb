package bugreport

import (
	"fmt"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
)

// snapshots returns the zero value unless the script forces a catch-up by snapshot.
func (l *stepList) snapshots() adapter.Snapshots {
	if b, ok := adapter.AsSnapshotting(l.Topic.Broker); ok && l.Script.Transfers() {
		return b.Snapshots()
	}
	return adapter.Snapshots{}
}

// addCommitDelay adds the wait that precedes the fault of such a script.
func (l *stepList) addCommitDelay(fault *script.Step) {
	if delay := l.snapshots().CommitDelay; delay > 0 && !fault.Races {
		l.add(adapter.ReportStep{Text: fmt.Sprintf("Wait %s, so that every node has applied all writes.", delay), Action: adapter.Sleep, Pause: delay})
	}
}

func (l *stepList) snapshot() adapter.ReportStep {
	switch how := l.snapshots(); {
	case how.ByRestart:
		return adapter.ReportStep{Text: "Restart the other nodes with SIGTERM, so that they compact their logs. That node stays down.", Action: adapter.RestartOthers}
	case how.ByDeletion:
		return adapter.ReportStep{Text: "Keep that node down until the log starts beyond its end.", Action: adapter.Sleep}
	}
	return adapter.ReportStep{Text: "Make the other nodes compact their logs, so that the stopped one needs a snapshot."}
}

// placeConsumers adds the step that gives the consumers the leaders which they had at the fault of the script's step i.
// Chance chooses them, and a consumer that loses its leader may answer otherwise.
func (l *stepList) placeConsumers(i int) {
	if i < l.placed {
		return
	}
	l.placed = i + 1
	step := adapter.ReportStep{Action: adapter.PlaceConsumers, Role: string(l.Script.Steps[i].Role), Leads: map[string]bool{}}
	var led []string
	for _, key := range l.Consumers {
		leads, known := l.Played[i].Leads[key]
		if known {
			step.Leads[key] = leads
		}
		if leads {
			led = append(led, code(key))
		}
	}
	if len(step.Leads) == 0 {
		return
	}
	step.Text = fmt.Sprintf("The next fault hits %s. Move the consumers' leaders so that this node leads ", l.victims(l.Script.Steps[i].Role))
	if led == nil {
		step.Text += "none."
	} else {
		step.Text += "only " + strings.Join(led, " and ") + "."
	}
	l.add(step)
}

func (l *stepList) election() adapter.ReportStep {
	step := adapter.ReportStep{Text: "Make that node the leader."}
	if _, ok := l.Topic.Broker.(adapter.ConsumerLeading); ok && len(l.Consumers) > 0 {
		step.Text = "Make that node the leader of the topic and of its consumers."
	}
	if l.snapshots().ByRestart || l.Script.Compacts() {
		step.Action = adapter.MakeLeader
	}
	return step
}
