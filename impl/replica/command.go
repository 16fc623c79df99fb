package replica

import (
	"bytes"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// command is the payload of a log entry: a client request and what the leader added to it. It is
// encoded as deterministic CBOR, with the prefix byte replicatedMark if the op needs no fsync.
//
// Most commands use format version 1. Two need version 2. One opens a client session in an
// incarnation after the first, and must store the incarnation as part of the session ID. The other
// is a Kafka batch with the flag Resume, which lets an unknown producer start at any sequence
// number. A replica that knows only version 1 would refuse that batch while the others append it.
type command struct {
	_ struct{} `cbor:",toarray"`
	// Origin and Number identify the proposal, so that its proposer finds the client.
	Origin, Number uint64
	// Time is the timestamp of appended messages. It is clamped when the op is applied.
	Time op.Timestamp
	// Hint is 0 unless a defect is switched on; see defectDecideEarly.
	Hint    op.Offset
	Request op.Request
}

// Command encodes req as the data of a log entry, as a leader would propose it at the given time.
// Trace replay uses it to build a leader's entries, so no client waits for the result.
func Command(req *op.Request, at op.Timestamp) []byte {
	return encodeCommand(&command{Time: at, Request: *req})
}

func encodeCommand(c *command) []byte {
	size := 56 // bytes of a typical command without its payloads
	for _, p := range c.Request.Payloads {
		size += len(p) + 3
	}
	b := make([]byte, 0, size)
	if r := &c.Request; r.Kind == op.Register && r.Incarnation != 0 || r.Batch != nil && r.Batch.Resume {
		b = append(b, codec.Version2...)
	}
	b = codec.AppendArray(b, 5)
	b = codec.AppendUint(b, c.Origin)
	b = codec.AppendUint(b, c.Number)
	b = codec.AppendInt(b, int64(c.Time))
	b = codec.AppendInt(b, int64(c.Hint))
	return codec.AppendRequest(b, &c.Request)
}

func decodeCommand(n op.Number, data []byte) (*command, error) {
	c := new(command)
	if len(data) > 0 && data[0] == replicatedMark {
		data = data[1:]
	}
	data, _ = codec.CutVersion2(data)
	d := codec.NewReader(data)
	d.Array(5)
	c.Origin, c.Number, c.Time, c.Hint = d.Uint(), d.Uint(), op.Timestamp(d.Int()), op.Offset(d.Int())
	d.Request(&c.Request)
	if d.Done() {
		return c, nil
	}
	*c = command{}
	if err := codec.Decode(data, c); err != nil {
		return nil, fmt.Errorf("decode the command of op %d: %w", n, err)
	}
	return c, nil
}

// proposal is a command that this replica proposed, with its encoding.
type proposal struct {
	data []byte
	c    *command
}

// newProposal returns a proposal with a copy of c that shares no memory with the client's request,
// which might change.
func newProposal(data []byte, c *command) proposal {
	req := &c.Request
	req.Payloads = slices.Clone(req.Payloads)
	if req.Expected != nil {
		req.Expected = new(*req.Expected)
	}
	if req.Batch != nil {
		req.Batch = new(*req.Batch)
	}
	return proposal{data, c}
}

// commandOf returns the command that is encoded in data, the log entry of op n. On a leader that
// command is usually the oldest pending proposal, which is still in memory and needs no decoding.
func (p *proposer) commandOf(n op.Number, data []byte) (*command, error) {
	p.lastTaken = n
	if len(p.pending) > 0 {
		if next := p.pending[0]; bytes.Equal(next.data, data) {
			p.dropOldest()
			return next.c, nil
		}
	}
	c, err := decodeCommand(n, data)
	// Proposals commit in order, so those before this one were lost.
	for err == nil && c.Origin == p.origin && len(p.pending) > 0 && p.pending[0].c.Number <= c.Number {
		p.dropOldest()
	}
	return c, err
}

// requestIn returns the request in the data of a log entry. It returns noRequest for an entry that has none or is not normal,
// and leaves a malformed one for apply to report.
func requestIn(normal bool, data []byte) *op.Request {
	if !normal || len(data) == 0 {
		return &noRequest
	}
	c, err := decodeCommand(0, data)
	if err != nil {
		return &noRequest
	}
	return &c.Request
}

func requestOf(e *raftpb.Entry) *op.Request {
	return requestIn(e.GetType() == raftpb.EntryNormal, e.GetData())
}

func isAppend(req *op.Request) bool { return req.Kind == op.Append }
