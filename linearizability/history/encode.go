package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"purgelab/model/op"
)

// line is the JSON form of an event.
type line struct {
	Process   int             `json:"process"`
	Type      string          `json:"type"`
	F         string          `json:"f"`
	Value     json.RawMessage `json:"value,omitempty"`
	Time      int64           `json:"time"`
	Partition op.Partition    `json:"partition"`
}

// Write writes events as JSON lines. The output is deterministic.
func Write(w io.Writer, events []Event) error {
	b := bufio.NewWriter(w)
	for i := range events {
		text, err := encodeLine(&events[i])
		if err != nil {
			return fmt.Errorf("history: event %d: %w", i+1, err)
		}
		b.Write(text)
	}
	if err := b.Flush(); err != nil {
		return fmt.Errorf("history: write: %w", err)
	}
	return nil
}

// encodeLine returns the line of an event, with its newline.
func encodeLine(e *Event) (text []byte, err error) {
	if e.Type == Invoke {
		text, err = EncodeRequest(e.Request)
	} else {
		text, err = encodeReply(e)
	}
	if err == nil {
		text, err = marshal(line{e.Process, e.Type.String(), e.Kind.String(), text, e.Time, e.Partition})
	}
	return append(text, '\n'), err
}

// position is the JSON form of a position: a string such as "i1:g0:5" (incarnation, generation and
// offset), or a number for a plain offset.
type position struct {
	op.Position
	bare bool
}

func (p position) MarshalJSON() ([]byte, error) {
	if p.bare {
		return strconv.AppendInt(nil, int64(p.Offset), 10), nil
	}
	return json.Marshal(p.Position.String())
}

type key op.Key

func (k key) MarshalJSON() ([]byte, error) { return json.Marshal(op.Key(k).String()) }

// request is the JSON value of an invoke event.
type request struct {
	Payloads   []op.Payload  `json:"payloads,omitempty"`
	Strategy   string        `json:"strategy,omitempty"`
	Key        *key          `json:"key,omitempty"`
	At         *position     `json:"at,omitempty"`
	Timestamp  op.Timestamp  `json:"timestamp,omitempty"`
	Reset      string        `json:"reset,omitempty"`
	Max        *uint32       `json:"max,omitempty"`
	AutoCommit bool          `json:"auto_commit,omitempty"`
	Which      string        `json:"which,omitempty"`
	Intent     op.Generation `json:"intent,omitempty"`
	Expected   *position     `json:"expected,omitempty"`
	Session    op.Session    `json:"session,omitempty"`
	Sequence   op.Sequence   `json:"sequence,omitempty"`

	Incarnation op.Incarnation `json:"incarnation,omitempty"`
	MayLose     []string       `json:"may_lose,omitempty"`
}

// usesAt reports whether a request carries a position.
func usesAt(r *op.Request) bool {
	return r.Kind == op.StoreBookmark || r.Kind == op.DeleteRecords || r.Kind == op.Poll && r.Strategy == op.AtOffset
}

func usesKey(r *op.Request) bool {
	switch r.Kind {
	case op.StoreBookmark, op.DeleteBookmark, op.GetBookmark:
		return true
	}
	return r.Kind == op.Poll && (r.Strategy == op.Next || r.AutoCommit)
}

// EncodeRequest returns the JSON value of an invoke event.
func EncodeRequest(r *op.Request) ([]byte, error) {
	v := request{
		Payloads: r.Payloads, Timestamp: r.Timestamp, AutoCommit: r.AutoCommit,
		Intent: r.Intent, Session: r.Session, Sequence: r.Sequence, Incarnation: r.Incarnation, MayLose: r.MayLose.Names(),
	}
	if usesAt(r) {
		v.At = &position{r.At, r.Bare}
	}
	if usesKey(r) {
		v.Key = (*key)(&r.Key)
	}
	switch r.Kind {
	case op.Poll:
		v.Strategy, v.Max = r.Strategy.String(), &r.Max
		if r.Reset != op.Earliest {
			v.Reset = r.Reset.String()
		}
	case op.ListOffsets:
		v.Which = r.Which.String()
	}
	if r.Expected != nil {
		v.Expected = &position{Position: *r.Expected}
	}
	return marshal(v)
}

// reply is the JSON value of an ok, fail or info event.
type reply struct {
	Code      string        `json:"code,omitempty"`
	Position  *position     `json:"position,omitempty"`
	Found     *bool         `json:"found,omitempty"`
	Timestamp op.Timestamp  `json:"timestamp,omitempty"`
	Records   []op.Record   `json:"records,omitempty"`
	Count     uint32        `json:"count,omitempty"`
	Start     op.Offset     `json:"start,omitempty"`
	End       op.Offset     `json:"end,omitempty"`
	Session   op.Session    `json:"session,omitempty"`
	Agreed    *position     `json:"agreed,omitempty"`
	Accepted  bool          `json:"accepted,omitempty"`
	Intent    op.Generation `json:"intent,omitempty"`
	Again     bool          `json:"again,omitempty"`
	Note      string        `json:"note,omitempty"`
}

func encodeReply(e *Event) ([]byte, error) {
	v := reply{Intent: e.Intent, Note: e.Note, Again: e.Again, Accepted: e.Accepted}
	if p := e.Reply; p != nil {
		if p.Code != op.OK {
			v.Code = p.Code.String()
		}
		if p.Position != (op.Position{}) || !e.Partial && HasPosition(e.Kind, p) {
			v.Position = &position{p.Position, p.Position.Incarnation == 0}
		}
		if (e.Kind == op.GetBookmark || e.Kind == op.ListOffsets) && (p.Found || !e.Partial) {
			v.Found = &p.Found
		}
		v.Timestamp, v.Start, v.End, v.Session = p.Timestamp, p.Start, p.End, p.Session
		if len(p.Records) > 0 {
			v.Records = p.Records
		}
		if int(p.Count) != len(p.Records) {
			v.Count = p.Count
		}
		if e.Kind == op.NewIncarnation {
			v.Agreed = &position{Position: p.Agreed}
		}
	}
	if v.empty() {
		return nil, nil
	}
	return marshal(v)
}

func (v *reply) empty() bool {
	return v.Code == "" && v.Position == nil && v.Found == nil && v.Timestamp == 0 && v.Records == nil &&
		v.Count == 0 && v.Start == 0 && v.End == 0 && v.Session == 0 && v.Intent == 0 && v.Note == "" && !v.Again && v.Agreed == nil && !v.Accepted
}

// marshal is json.Marshal without the escaping of <, > and &.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimRight(b.Bytes(), "\n"), nil
}
