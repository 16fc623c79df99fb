package history

import (
	"errors"
	"fmt"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// brokerOnly is the set of fields that appear in histories of third-party brokers, such as NATS,
// but never in those of purgelab's own replica.
const brokerOnly = operation.FieldSubject | operation.FieldKeep | operation.FieldBefore | operation.FieldFromStart |
	operation.FieldFollows | operation.FieldOnWire

// DecodeRequest is the inverse of EncodeRequest.
func DecodeRequest(kind op.Kind, partition op.Partition, b []byte) (*op.Request, error) {
	values, err := jsonl.ParseRequest(kind.String(), b, new(fields.Decoder))
	if err != nil {
		return nil, err
	}
	values.Op.Partition = partition
	return requestOf(values)
}

// requestOf converts the decoded fields of an invoke event into a replica's request. It refuses
// fields that such a request cannot represent.
func requestOf(v *fields.Values) (*op.Request, error) {
	o, a := &v.Op, &v.Op.Ask
	required := o.Kind().Required
	switch _, numbered := op.ParseKey(a.Key); {
	case v.Written.Has(brokerOnly):
		return nil, fmt.Errorf("%s: not a field of a replica's request", v.Written&brokerOnly)
	case a.MayLose != 0 && o.F != operation.NewIncarnation:
		return nil, fmt.Errorf("may_lose: allowed only on %s, not on %s", operation.NewIncarnation, o.F)
	case o.F == operation.Poll && a.Max == nil:
		return nil, errors.New("max: the poll's maximum number of records is required")
	case a.Expected != nil && !a.Expected.Tagged():
		return nil, fmt.Errorf("expected: a full position is required, got the offset %d", a.Expected.Offset)
	case a.At != nil && a.At.Entry():
		return nil, errors.New("at: a replica's position has no ledger")
	case required.Has(operation.FieldAt) && a.At == nil:
		return nil, fmt.Errorf("at: %s requires a position", o.F)
	case v.Written.Has(operation.FieldKey) && !numbered:
		return nil, fmt.Errorf("key %q: expected consumer-<number> or group-<number>", a.Key)
	case (required.Has(operation.FieldKey) || o.F == operation.Poll && a.AutoCommit) && !numbered:
		return nil, errors.New("key: the bookmark's consumer or group is required")
	case o.F == operation.ListOffsets && !v.Written.Has(operation.FieldWhich):
		return nil, errors.New("which: earliest, latest or timestamp is required")
	}
	return new(o.ReplicaRequest()), nil
}
