package log

import (
	"sort"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/operation"
)

// The history has no append for the message of another writer, so that message has no step. It enters the log with the
// first step that moves the end beyond its offset. From then on a read must return it, like any other.

// reachOutside moves the end beyond the messages of other writers that the reply to a read shows.
func (x *logStep) reachOutside() {
	if !x.model.OtherWriters {
		return
	}
	if x.F == operation.ListOffsets || x.ReadsOutside() || x.Answer.ResumeAt != nil {
		x.reaches(x.shownEnd())
	}
	x.admitOutside()
}

// shownEnd returns an end that the log has reached, according to the reply to a read.
func (x *logStep) shownEnd() int64 {
	if x.F == operation.ListOffsets {
		return x.model.neededEnd(x.Index).Lo
	}
	return x.model.Reach(x.Index)
}

// admitOutside adds the messages of other writers that the end has passed during this step.
func (x *logStep) admitOutside() {
	if !x.model.OtherWriters {
		return
	}
	all := x.model.Preexisting
	n := sort.Search(len(all), func(n int) bool { return all[n].At >= x.admitted })
	for ; n < len(all) && all[n].At < x.end; n++ {
		e := machine.Entry{Offset: all[n].At, Stamp: all[n].Timestamp, Message: all[n]}
		x.entries, x.content = machine.Extend(x.entries, e), x.content+e.Hash()
	}
	x.admitted = x.end
}
