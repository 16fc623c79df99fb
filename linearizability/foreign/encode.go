package foreign

import (
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

// EncodeAsk encodes the arguments of an operation's request as JSON, for the "value" field of its
// invoke event in a history file. The error is always nil.
func EncodeAsk(o *operation.Op) ([]byte, error) { return jsonl.AppendRequest(nil, o), nil }

// EncodeAnswer encodes a reply as JSON, for the "value" field of an ok event in a history file. The error is always nil.
func EncodeAnswer(a *operation.Answer) ([]byte, error) { return jsonl.AppendAnswer(nil, a), nil }
