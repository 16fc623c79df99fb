package foreign

import (
	"fmt"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Availability is what a history records about its failed requests, and about those that it lacks.
type Availability struct {
	// FaultFree lists, in order, the periods that the history declares to have no active fault.
	FaultFree []Period
	// Settled lists, in order, the logical times of the settled events.
	Settled []int64
	// Undeclared is set if the history has no event that could begin such a period.
	Undeclared bool
	// ErrorReplies holds the errors that the broker itself returned, by the Line of the operation.
	ErrorReplies map[int]ErrorReply
	// GaveUp holds, by the Line of an operation of unknown outcome, the logical time of the last event before its
	// client stopped waiting. It lacks the operations that were still pending when the recording ended.
	GaveUp map[int]int64
	// Recorded is history.Declaration.Recorded, and Omissions lists what the recorder has left out.
	Recorded  bool
	Omissions []Omission
}

// Period holds the logical times after From, up to and including To. To is operation.Never if the
// period lasts until the history ends.
type Period struct{ From, To int64 }

// Cause says who is responsible for an error that a broker keeps giving.
type Cause uint8

const (
	// CauseBroker marks an error that a correct broker cannot keep giving to a correct client.
	CauseBroker = Cause(fields.Broker)
	// CauseClient marks an error that a correct broker must keep giving, such as that of a fenced producer.
	CauseClient = Cause(fields.Client)
	// CauseUnclear marks every other error.
	CauseUnclear = Cause(fields.Unclear)
)

// ErrorReply is an error with which the broker answered a request.
type ErrorReply struct {
	Text  string
	Cause Cause
	// Time is the time of the reply as the file writes it, or "".
	Time string
	// Returned is the logical time of the last event up to the reply, or operation.Never.
	Returned int64
	// Thrown is set if the history names a client's exception, which describes only the last of its attempts.
	Thrown bool

	kafka fields.KafkaError // "" if the text names none of Kafka's errors
}

// OfKafka reports whether the error is one of Kafka's. Only then can the following methods return true.
func (e ErrorReply) OfKafka() bool { return e.kafka != "" }

// TopicMissing reports whether the error says that the topic or the partition does not exist.
func (e ErrorReply) TopicMissing() bool {
	return e.kafka == fields.KafkaUnknownTopic || e.kafka == fields.KafkaUnknownTopicID
}

// TopicExists reports whether the error refuses a creation because the topic exists.
func (e ErrorReply) TopicExists() bool { return e.kafka == "TOPIC_ALREADY_EXISTS" }

// TimedOut reports whether a client gives the error when it has no reply, so that the request may still be on its way.
func (e ErrorReply) TimedOut() bool {
	return e.kafka == "REQUEST_TIMED_OUT" || e.kafka == "NETWORK_EXCEPTION" || e.OfKafka() && fields.KafkaErrorNamed(string(e.kafka)) == ""
}

// MayBeOutdated reports whether the error is right for a client that still has the ID or the sequence numbers of a deleted topic.
func (e ErrorReply) MayBeOutdated() bool {
	return e.kafka == fields.KafkaUnknownTopicID || e.kafka == "OUT_OF_ORDER_SEQUENCE_NUMBER"
}

// loggedError is an ErrorReply as its file gives it. Its time is nil if it is not recorded.
type loggedError struct {
	line   int // of the operation
	column int // of a JSON completion
	text   string
	cause  Cause
	kafka  fields.KafkaError
	time   *stamp
	// thrown is ErrorReply.Thrown.
	thrown bool
}

// failureOf returns the error in an event or a row. Its text is "" if there is none.
func failureOf(v *fields.Values) loggedError {
	text, kafka, cause := v.RecordedError()
	if code := v.Op.Answer.Code; text == "" && code != op.OK && !history.Judged(code) {
		text = code.String()
	}
	return loggedError{text: text, cause: Cause(cause), kafka: kafka, thrown: v.Thrown()}
}

// addErrorReply records the error of an operation whose completion has the given type.
func (r *Reader) addErrorReply(o *operation.Op, kind history.Type, failure loggedError) error {
	if o.HasAnswer() {
		return fmt.Errorf("error_reply: allowed only on a request that failed, not on this %s event", kind)
	}
	failure.line = o.Line
	r.loggedErrors = append(r.loggedErrors, failure)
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
		if e.f == settledEvent {
			a.Settled = append(a.Settled, r.source.instantAt(e.time))
		}
		switch begins := e.f == settledEvent || e.f == faultFreeEvent; {
		case begins && !open:
			a.FaultFree, open = append(a.FaultFree, Period{r.source.instantAt(e.time), operation.Never}), true
		case open && isFault(e.f) && e.f != unsettledEvent:
			a.FaultFree[len(a.FaultFree)-1].To, open = r.source.instantBefore(e.time), false
		}
	}
	if len(r.timeouts) > 0 {
		a.GaveUp = map[int]int64{}
		for _, t := range r.timeouts {
			a.GaveUp[t.line] = r.source.instantAt(t.time)
		}
	}
	a.Undeclared, a.ErrorReplies = len(a.FaultFree) == 0, r.errorReplies()
	a.Recorded, a.Omissions = r.declared != nil && r.declared.Recorded, r.omissions()
	return a
}

// errorReplies returns Availability.ErrorReplies.
func (r *Reader) errorReplies() (replies map[int]ErrorReply) {
	if len(r.loggedErrors) > 0 {
		replies = map[int]ErrorReply{}
	}
	for _, e := range r.loggedErrors {
		reply := ErrorReply{Text: e.text, Cause: e.cause, Returned: operation.Never, Thrown: e.thrown, kafka: e.kafka}
		if e.time != nil {
			reply.Returned, reply.Time = r.source.instantAt(*e.time), r.clock.text(*e.time)
		}
		replies[e.line] = reply
	}
	return replies
}
