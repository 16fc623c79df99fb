package foreign

import (
	"fmt"

	"purgelab/linearizability/history"
	"purgelab/model/operation"
)

// Availability is what a history records about the causes of its failed requests.
type Availability struct {
	// FaultFree lists, in order, the periods that the history declares to have no active fault.
	FaultFree []Period
	// ErrorReplies holds the errors that the broker itself returned, by the Line of the operation.
	ErrorReplies map[int]ErrorReply
	// GaveUp holds, by the Line of an operation of unknown outcome, the logical time of the last event before its
	// client stopped waiting. It lacks the operations that were still pending when the recording ended, and
	// is nil if FaultFree is empty.
	GaveUp map[int]int64
}

// Period holds the logical times after From, up to and including To. To is operation.Never if the
// period lasts until the history ends.
type Period struct{ From, To int64 }

// ErrorReply is an error with which the broker answered a request, and that it does not document as
// temporary.
type ErrorReply struct {
	Text string
	// Returned is the logical time of the last event up to the reply, or operation.Never.
	Returned int64
}

// loggedError is an ErrorReply as its file gives it. Its time is nil if it is not recorded.
type loggedError struct {
	line int // of the operation
	text string
	time *stamp
}

// addErrorReply records the error_reply of an operation whose completion has the given type.
func (r *Reader) addErrorReply(o *operation.Op, kind history.Type, text string, time *stamp) error {
	if o.HasAnswer() {
		return fmt.Errorf("error_reply: allowed only on a request that failed, not on this %s event", kind)
	}
	r.loggedErrors = append(r.loggedErrors, loggedError{o.Line, text, time})
	return nil
}

// timeout is the completion of an operation of unknown outcome.
type timeout struct {
	line int // of the operation
	time stamp
}

// availability converts the error replies and the sorted events of the test to logical times.
func (r *Reader) availability() (a Availability) {
	open := false
	for _, e := range r.nemesis {
		switch begins := e.f == settledEvent || e.f == faultFreeEvent; {
		case begins && !open:
			a.FaultFree, open = append(a.FaultFree, Period{r.source.instantAt(e.time), operation.Never}), true
		case open && isFault(e.f) && e.f != unsettledEvent:
			a.FaultFree[len(a.FaultFree)-1].To, open = r.source.instantBefore(e.time), false
		}
	}
	if len(r.timeouts) > 0 && len(a.FaultFree) > 0 {
		a.GaveUp = map[int]int64{}
		for _, t := range r.timeouts {
			a.GaveUp[t.line] = r.source.instantAt(t.time)
		}
	}
	if len(r.loggedErrors) > 0 {
		a.ErrorReplies = map[int]ErrorReply{}
	}
	for _, e := range r.loggedErrors {
		reply := ErrorReply{e.text, operation.Never}
		if e.time != nil {
			reply.Returned = r.source.instantAt(*e.time)
		}
		a.ErrorReplies[e.line] = reply
	}
	return a
}
