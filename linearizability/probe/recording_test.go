package probe

import (
	"bytes"
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// event is a line of a probe's history.
type event struct {
	Process   any    `json:"process"`
	Type      string `json:"type"`
	F         string `json:"f"`
	Value     value  `json:"value,omitzero"`
	Partition int    `json:"partition,omitzero"`
	Time      int64  `json:"time"`
}

type value struct {
	Payloads []string `json:"payloads,omitzero"`
	Key      string   `json:"key,omitzero"`
	Subject  string   `json:"subject,omitzero"`
	Strategy string   `json:"strategy,omitzero"`
	Which    string   `json:"which,omitzero"`
	Code     string   `json:"code,omitzero"`
	Note     string   `json:"note,omitzero"`
	Records  []record `json:"records,omitzero"`
	Found    *bool    `json:"found,omitzero"`

	At        *int64 `json:"at,omitzero"`
	Position  *int64 `json:"position,omitzero"`
	Max       *int64 `json:"max,omitzero"`
	Keep      *int64 `json:"keep,omitzero"`
	Count     *int64 `json:"count,omitzero"`
	Timestamp *int64 `json:"timestamp,omitzero"`
	Before    *int64 `json:"before,omitzero"`

	Semantics string   `json:"semantics,omitzero"`
	Allow     []string `json:"allow,omitzero"`
}

type record struct {
	At      int64  `json:"at"`
	Payload string `json:"p"`
}

// recordedOp is a client operation in a probe's history, with its call and reply events.
type recordedOp struct {
	call, reply *event
	// until is the last time at which it can take effect: that of its reply or its fence.
	until int64
	// settled is the time of the settled period in which it ran, or 0.
	settled int64
}

func (o *recordedOp) is(f string) bool { return o.call.F == f }
func (o *recordedOp) purges() bool     { return o.is("purge") || o.is("delete-records") }
func (o *recordedOp) succeeded() bool  { return o.reply.Type == "ok" && o.reply.Value.Code == "" }

// recording is a history with numeric offsets that tests can inspect and edit. It does not use the
// checker's parser, because the tests check how that parser interprets the history's "settled" and
// "fence" events.
type recording struct {
	events []*event
	ops    []*recordedOp // by call
}

func parseRecording(t *testing.T, history []byte) *recording {
	r, open, settled := &recording{}, map[any]*recordedOp{}, int64(0)
	for line := range bytes.Lines(history) {
		e := new(event)
		require.NoError(t, json.Unmarshal(line, e))
		r.events = append(r.events, e)
		switch o := open[e.Process]; {
		case e.F == "fence":
			for _, o := range r.ops {
				if o.call.Time < *e.Value.Before {
					o.until = min(o.until, e.Time)
				}
			}
		case e.F == "settled":
			settled = e.Time
		case e.Process == "nemesis":
			settled = 0
		case e.Type == "invoke":
			if o = (&recordedOp{call: e, until: math.MaxInt64}); o.purges() || o.is("append") {
				settled = 0
			}
			o.settled, open[e.Process], r.ops = settled, o, append(r.ops, o)
		default:
			if o.reply = e; e.Type != "info" {
				o.until = e.Time
			}
		}
	}
	return r
}

func (r *recording) encode(t *testing.T) []byte {
	var b bytes.Buffer
	for _, e := range r.events {
		if e.Type != "" {
			require.NoError(t, json.NewEncoder(&b).Encode(e))
		}
	}
	return b.Bytes()
}

// where returns the operations that match.
func (r *recording) where(match func(*recordedOp) bool) (found []*recordedOp) {
	for _, o := range r.ops {
		if match(o) {
			found = append(found, o)
		}
	}
	return found
}

// during returns the operations that match and may take effect between two times.
func (r *recording) during(from, to int64, match func(*recordedOp) bool) []*recordedOp {
	return r.where(func(o *recordedOp) bool {
		return o.call.Time <= to && o.until >= from && o.reply.Type != "fail" && o.reply.Value.Code == "" && match(o)
	})
}
