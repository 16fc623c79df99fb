package foreign

import (
	"fmt"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// completionType returns the type of a completion whose code may be a Kafka error. A recorded fail stands, because its
// author may know more than the error says.
func (r *Reader) completionType(recorded history.Type, v *fields.Values) history.Type {
	failed, noEffect := v.Failure()
	if failed {
		r.dropAnswer(&v.Op.Answer)
	}
	switch {
	case !failed || recorded != history.OK:
		return recorded
	case noEffect:
		return history.Fail
	}
	return history.Info
}

// noteKafkaWords keeps what an operation does not hold of the names and numbers of Kafka in an event or a row.
func (r *Reader) noteKafkaWords(v *fields.Values, line, column int) {
	if v.KafkaNumber {
		r.restrict(operation.Kafka, line, column, "code: a number is an error code of Kafka, and needs --semantics kafka; otherwise give the code's name")
	}
	r.kafkaNames = r.kafkaNames || v.KafkaName
	if v.RecordKey {
		r.notes.recordKeys = true
	}
}

// complete classifies an operation as answered, accepted, unknown or without effect, and sets
// o.Outcome. It goes by the type of the return event (ok, fail or info) and by the reply's error
// code, which must already be parsed into o.Answer.
func (r *Reader) complete(o *operation.Op, kind history.Type, accepted bool) error {
	a := &o.Answer
	switch {
	case accepted && (kind != history.OK || o.F != operation.Purge || a.Code != op.OK):
		return fmt.Errorf("accepted: allowed only on the ok event of a purge without a code, not on the %s event of %s", kind, o.F)
	case accepted:
		o.Outcome = operation.Accepted
	case kind == history.Info:
		o.Outcome = operation.Unknown
	case kind == history.Fail && (a.Code == op.OK || !history.Judged(a.Code)):
		o.Outcome = operation.NoEffect
	case !history.Judged(a.Code):
		return fmt.Errorf("code: %s means that the request had no effect; record it as fail, not ok", a.Code)
	default:
		o.Outcome = operation.Answered
	}
	if !o.HasAnswer() {
		r.dropAnswer(a)
	}
	if o.F != operation.Register {
		a.Session = 0
	}
	o.Normalize()
	return nil
}

// dropAnswer clears the reply of a request that failed, and notes if it had data. An error's offset -1 is none.
func (r *Reader) dropAnswer(a *operation.Answer) {
	if a.Position != nil && a.Position.Offset < 0 {
		a.Position = nil
	}
	if a.Found != nil && !*a.Found {
		a.Found = nil
	}
	if hasData(a) {
		r.notes.count(unusedAnswers)
	}
	*a = operation.Answer{}
}

func hasData(a *operation.Answer) bool {
	return a.Position != nil || len(a.Records) > 0 || a.Count != nil || a.Found != nil
}
