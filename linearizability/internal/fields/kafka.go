package fields

import (
	"slices"
	"strings"

	"purgelab/linearizability/foreign/form"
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
}

// The timestamps with which ListOffsets asks for the bounds of a log.
const latestTimestamp, earliestTimestamp = -1, -2

// KafkaRequest returns the request for which a name of Kafka's protocol stands, or "".
func KafkaRequest(name string) string { return kafkaRequests[squeeze(name)] }

// Function sets the request of v to the one that f names, and returns its index in functions. A decoder that reads
// synonyms also accepts Kafka's names. The caller must call Finish after it has decoded the other fields.
func (d *Decoder) Function(f *form.Value, functions []string, v *Values) (int, error) {
	i, err := OneOf("f", f, functions)
	if err != nil {
		if i = slices.Index(functions, KafkaRequest(f.Text)); i < 0 || d.Renamed == nil {
			return 0, err
		}
		v.kafkaRequest = true
	}
	v.Op.F = functions[i]
	v.Op.Ask.NextOffset = v.kafkaRequest && (v.Op.F == operation.StoreBookmark || v.Op.F == operation.GetBookmark)
	if v.kafkaRequest && v.Op.F == operation.Poll {
		v.Op.Ask.Strategy = op.AtOffset
	}
	return i, nil
}

// Finish applies the defaults and the special values of a request that has Kafka's name.
func (v *Values) Finish() {
	ask, answer := &v.Op.Ask, &v.Op.Answer
	switch {
	case !v.kafkaRequest:
	case v.Op.F == operation.Poll && !v.Written.Has(operation.FieldStrategy) && ask.At == nil && ask.Key != "":
		ask.Strategy = op.Next
	case v.Op.F == operation.ListOffsets || v.Op.F == operation.GetBookmark:
		if at := answer.Position; at != nil && at.Bare() && at.Offset == -1 {
			answer.Position, answer.Timestamp, answer.Found = nil, nil, new(false)
		}
		if v.Op.F == operation.ListOffsets && ask.Timestamp != nil && !v.Written.Has(operation.FieldWhich) {
			switch *ask.Timestamp {
			case latestTimestamp:
				ask.Which, ask.Timestamp = op.LatestOffset, nil
			case earliestTimestamp:
				ask.Which, ask.Timestamp = op.EarliestOffset, nil
			default:
				ask.Which = op.OffsetForTimestamp
			}
		}
	}
}

// code decodes a reply code of the contract, or the name of a Kafka error.
func (d *Decoder) code(x *form.Value, v *Values) error {
	err := named(x, op.ParseCode, &v.Op.Answer.Code)
	if err == nil || d.Renamed == nil {
		return err
	}
	switch meaning := KafkaErrorNamed(x.Text); {
	case strings.EqualFold(x.Text, "none"):
	case meaning == NoKafkaError:
		return err
	case meaning == OutOfRange:
		v.Op.Answer.Code = op.OffsetOutOfRange
	default:
		v.kafkaError, v.kafkaErrorName = meaning, d.texts.of(x.Text)
	}
	return nil
}

// Failure reports whether the code is a Kafka error that says nothing about the state of the log. The request has
// then failed, and noEffect is set if it certainly changed nothing. Failure makes a Lasting error the ErrorReply.
func (v *Values) Failure() (failed, noEffect bool) {
	if v.kafkaError == NoKafkaError {
		return false, false
	}
	if v.ErrorReply == "" && v.kafkaError == Lasting {
		v.ErrorReply = v.kafkaErrorName
	}
	v.Op.Answer = operation.Answer{}
	return true, !v.Op.Writes() || v.kafkaError == Rejected
}
