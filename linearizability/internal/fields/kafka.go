package fields

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/internal/form"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A history may name its requests and errors as Kafka's protocol does. Letter case and separators do not matter.

// kafkaRequests is indexed by the result of squeeze.
var kafkaRequests = map[string]string{
	"produce":       operation.Append,
	"fetch":         operation.Poll,
	"deleterecords": operation.DeleteRecords,
	"listoffsets":   operation.ListOffsets,
	"offsetcommit":  operation.StoreBookmark,
	"offsetfetch":   operation.GetBookmark,
	"offsetdelete":  operation.DeleteBookmark,
	"deletetopics":  operation.DeleteTopic,
	"createtopics":  operation.CreateTopic,
	"endtxn":        operation.EndTransaction,
}

// The timestamps with which ListOffsets asks for the bounds of a log.
const latestTimestamp, earliestTimestamp = -1, -2

// absent is what a reply has in place of an offset or a timestamp that it does not report.
const absent = -1

// KafkaRequest returns the request for which a name of Kafka's protocol stands, or "".
func KafkaRequest(name string) string { return kafkaRequests[squeeze(name)] }

// Function sets the request of v to the one that f names, and returns its index in functions. A decoder that reads
// synonyms also accepts Kafka's names. The caller must call Finish after it has decoded the other fields.
func (d *Decoder) Function(f *form.Value, functions []string, v *Values) (int, error) {
	i := slices.Index(functions, f.Text)
	if i < 0 && d.Renamed != nil {
		i = slices.Index(functions, KafkaRequest(f.Text))
		v.kafkaRequest = i >= 0
		v.KafkaName = v.kafkaRequest && squeeze(f.Text) != squeeze(functions[i])
	}
	if i < 0 {
		var err error
		if i, err = OneOf("f", f, functions); err != nil {
			return 0, err
		}
	}
	v.Op.F = functions[i]
	v.Op.Ask.NextOffset = v.kafkaRequest && (v.Op.F == operation.StoreBookmark || v.Op.F == operation.GetBookmark)
	v.Op.Ask.Exclusive = v.kafkaRequest && v.Op.F == operation.CreateTopic
	if v.kafkaRequest && v.Op.F == operation.Poll {
		v.Op.Ask.Strategy = op.AtOffset
	}
	return i, nil
}

// FinishRow is Finish for the row of a table, which holds both a request and its reply. A ListOffsets always has a
// timestamp, so the column timestamp is that of the request unless another one says what was asked.
func (v *Values) FinishRow() error {
	ask, answer := &v.Op.Ask, &v.Op.Answer
	if v.Op.F == operation.ListOffsets && ask.Timestamp == nil && answer.Timestamp != nil {
		unasked := !v.Written.Has(operation.FieldWhich) && (v.kafkaRequest || *answer.Timestamp < 0)
		if unasked || v.kafkaRequest && ask.Which == op.OffsetForTimestamp && *answer.Timestamp >= 0 {
			ask.Timestamp, answer.Timestamp = answer.Timestamp, nil
		}
	}
	return v.Finish()
}

// Finish applies Kafka's defaults and special values.
func (v *Values) Finish() error {
	if v.kafkaRequest {
		v.dropAbsent()
		v.readRecordKey()
	}
	switch ask := &v.Op.Ask; {
	case v.kafkaRequest && v.Op.F == operation.Poll && ask.At == nil && ask.Key != "":
		if !v.Written.Has(operation.FieldStrategy) {
			ask.Strategy = op.Next
		}
		if ask.Strategy == op.Next && !v.Written.Has(operation.FieldReset) {
			ask.Reset = op.Fail // only a client resets its offset
		}
	case v.Op.F == operation.ListOffsets && ask.Timestamp != nil:
		return v.readQuery()
	}
	return nil
}

// readRecordKey takes the field key for the key of a record, unless the request needs a group and names none.
func (v *Values) readRecordKey() {
	switch ask := &v.Op.Ask; {
	case ask.Key == "" || v.namesGroup:
	case v.Op.F == operation.Append && ask.Subject == "":
		ask.Subject, ask.Key, v.RecordKey = ask.Key, "", true
	case v.Op.F == operation.Poll && ask.At != nil && ask.Strategy != op.Next && !ask.AutoCommit:
		ask.Key, v.dropsKey = "", true
	}
}

// dropAbsent removes the fields of a reply that Kafka has filled with -1.
func (v *Values) dropAbsent() {
	a := &v.Op.Answer
	if a.Timestamp != nil && *a.Timestamp < 0 {
		a.Timestamp = nil
	}
	for _, bound := range []**int64{&a.Start, &a.End} {
		if *bound != nil && **bound == absent {
			*bound = nil
		}
	}
	if a.Position == nil || !a.Position.Bare() || a.Position.Offset != absent {
		return
	}
	switch v.Op.F {
	case operation.ListOffsets, operation.GetBookmark:
		a.Position, a.Timestamp, a.Found = nil, nil, new(false)
	case operation.Append:
		a.Position = nil
	}
}

// readQuery lets the timestamp of a list-offsets say what it asks for.
func (v *Values) readQuery() error {
	ask := &v.Op.Ask
	switch written := v.Written.Has(operation.FieldWhich); {
	case written && (!v.kafkaRequest || ask.Which != op.OffsetForTimestamp), !v.kafkaRequest && *ask.Timestamp >= 0:
	case *ask.Timestamp == latestTimestamp:
		ask.Which, ask.Timestamp = op.LatestOffset, nil
	case *ask.Timestamp == earliestTimestamp:
		ask.Which, ask.Timestamp = op.EarliestOffset, nil
	case *ask.Timestamp < 0:
		return fmt.Errorf("timestamp: %d is no time to Kafka, and only the queries for the end (-1) and the start (-2) can be checked; leave this request out", *ask.Timestamp)
	default:
		ask.Which = op.OffsetForTimestamp
	}
	return nil
}

// kafkaCode returns the error of Kafka that a text names or numbers, or "".
func kafkaCode(text string) KafkaError {
	return cmp.Or(KafkaErrorNumbered(text), KafkaErrorNamed(text))
}

// isKafkaError reports whether the text of a field that only may be the code is certainly one of Kafka's errors.
func (v *Values) isKafkaError(text string) bool {
	e := KafkaErrorNamed(text)
	if v.kafkaRequest {
		e = kafkaCode(text)
	}
	return e != KafkaSuccess && (e != "" || v.kafkaRequest && isClientError(text))
}

// code decodes a reply code of the contract, or an error of Kafka.
func (d *Decoder) code(x *form.Value, v *Values) error {
	if x.Text == string(KafkaSuccess) && d.Renamed != nil { // most rows have it, and an error is slow to make
		return nil
	}
	err := named(x, op.ParseCode, &v.Op.Answer.Code)
	if err == nil || d.Renamed == nil {
		return err
	}
	v.KafkaNumber = !v.kafkaRequest && KafkaErrorNumbered(x.Text) != ""
	switch e := kafkaCode(x.Text); {
	case e == KafkaSuccess:
	case e == KafkaOutOfRange:
		v.Op.Answer.Code = op.OffsetOutOfRange
	case e != "":
		v.kafkaError, v.thrown = e, isClientError(x.Text)
	case isClientError(x.Text):
		v.kafkaError, v.thrown = KafkaError(d.texts.of(x.Text)), true
	case v.kafkaRequest:
		return x.Errorf("expected one of Kafka's errors, such as NONE, OFFSET_OUT_OF_RANGE, its number or a client's exception, got %s", x)
	default:
		return err
	}
	return nil
}

// Failure reports whether the code is a Kafka error that says nothing about the state of the log. The request has
// then failed, and noEffect is set if it certainly changed nothing.
func (v *Values) Failure() (failed, noEffect bool) {
	if v.kafkaError == "" {
		return false, false
	}
	return true, !v.Op.Writes() || v.kafkaError.hasNoEffect(v.Op.F, v.thrown)
}

// Thrown reports whether the code names the exception of a client.
func (v *Values) Thrown() bool { return v.thrown }

// RecordedError returns the error of a request that failed, which of Kafka's it is, and its cause.
// The text is "" if the history records none.
//
// An error_reply blames the broker, unless it names one of Kafka's errors. Only the recorder can know that a topic
// exists, so its error_reply also stands if the broker denies that.
func (v *Values) RecordedError() (text string, e KafkaError, cause Cause) {
	e = v.kafkaError
	if e == "" && v.ErrorReply == "" {
		return "", "", Unclear
	}
	if name, _, _ := strings.Cut(v.ErrorReply, ":"); e == "" && name != "" {
		// Other brokers use the same words, as in "invalid request".
		if v.kafkaRequest || isException(name) || name == strings.ToUpper(name) {
			e = KafkaErrorNamed(v.ErrorReply)
		}
	}
	if v.ErrorReply != "" && (e == "" || e == KafkaUnknownTopic || e == KafkaOutOfRange) {
		return v.ErrorReply, e, Broker
	}
	return cmp.Or(v.ErrorReply, string(e)), e, e.Cause(v.Op.F)
}

// isolation reads an isolation level, by its name or by its number in Kafka's protocol.
func isolation(x *form.Value, readCommitted *bool) error {
	switch squeeze(Integral(x.Text)) {
	case "readcommitted", "1":
		*readCommitted = true
	case "readuncommitted", "0":
	default:
		return x.Errorf("expected read_committed or read_uncommitted, got %s", x)
	}
	return nil
}
