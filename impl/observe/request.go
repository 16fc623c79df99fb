package observe

import "purgelab/model/op"

// Request is the rest of a committed request, beside the kind, key, offset and count of its Commit. With it, the
// specification can decide what the request does. It has nothing that depends on the outcome.
type Request struct {
	// Does is Register or Poll if the Commit has the kind "other" and carries such a request.
	Does string `json:"does,omitempty"`
	// Incarnation is the one that first committed the op. 0 stands for 1.
	Incarnation op.Incarnation `json:"incarnation,omitempty"`

	// Session is the session that numbers the request or that it registers, or 0. If Producer is set,
	// it is the ID of an idempotent producer, and Epoch and Resume are as in op.Batch.
	Session  uint64 `json:"session,omitempty"`
	Sequence int64  `json:"sequence,omitempty"`
	Producer bool   `json:"producer,omitzero"`
	Epoch    int    `json:"epoch,omitempty"`
	Resume   bool   `json:"resume,omitzero"`
	// Digest is a hash of the request, which tells a retry from another request with its sequence.
	Digest uint32 `json:"digest,omitempty"`

	// At is the position of the request's offset, unless that is bare. Expected is the condition of a removal.
	At       Position `json:"at,omitzero"`
	Expected Position `json:"expected,omitzero"`

	// The parameters of a poll. Empty strings stand for "next" and "earliest".
	Key      string    `json:"key,omitempty"`
	Strategy string    `json:"strategy,omitempty"`
	Reset    string    `json:"reset,omitempty"`
	Offset   op.Offset `json:"offset,omitempty"`
	Max      uint32    `json:"max,omitempty"`
}

// The values of Request.Does, which are also the kinds of the Reply to such a request.
const (
	Register = "register"
	Poll     = "poll" // with auto-commit
)

// Position is an optional position, which is written as i1:g0:6.
type Position struct {
	op.Position
	Set bool
}

// MarshalText implements encoding.TextMarshaler.
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Position) UnmarshalText(text []byte) (err error) {
	p.Position, err = op.ParsePosition(string(text))
	p.Set = err == nil
	return err
}
