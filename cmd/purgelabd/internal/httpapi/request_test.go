package httpapi

import (
	"bytes"
	stdjson "encoding/json"
	"encoding/json/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

var validRequests = []struct {
	body string
	want op.Request
}{
	{``, op.Request{Kind: op.Register}},
	{`{}`, op.Request{Kind: op.Purge}},
	{` {"expected":"i1:g2:3","session":4,"sequence":5} `, op.Request{Kind: op.Purge, Expected: &op.Position{Incarnation: 1, Generation: 2, Offset: 3}, Session: 4, Sequence: 5}},
	{`{"payloads":["","é\u0000",{"base64":"/wA="}],"incarnation":2}`, op.Request{Kind: op.Append, Payloads: []op.Payload{"", "é\x00", "\xff\x00"}, Incarnation: 2}},
	{`{}`, op.Request{Kind: op.Poll, Strategy: op.First, Max: 100}},
	{`{"at":7,"max":1}`, op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Incarnation: 1, Offset: 7}, Max: 1}},
	{`{"timestamp":0}`, op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Max: 100}},
	{`{"key":"group-3","auto_commit":true,"reset":"error"}`, op.Request{Kind: op.Poll, Key: op.Key{Kind: op.Group, ID: 3}, AutoCommit: true, Reset: op.Fail, Max: 100}},
	{`{"at":"i2:g3:4"}`, op.Request{Kind: op.DeleteRecords, At: op.Position{Incarnation: 2, Generation: 3, Offset: 4}}},
	{`{"at":"i2:g3:+4"}`, op.Request{Kind: op.DeleteRecords, At: op.Position{Incarnation: 2, Generation: 3, Offset: 4}}},
	{`{"key":"group-3","at":"i2:g3:+4"}`, op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: 3}, At: op.Position{Incarnation: 2, Generation: 3, Offset: 3}}},
	{`{"at":-1}`, op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: -1}, Bare: true}},
	{`{"which":"timestamp","timestamp":9}`, op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: 9}},
}

var invalidRequests = []struct {
	kind          op.Kind
	body, message string
}{
	{op.Purge, ``, "send {}"},
	{op.Purge, `null`, "expected a JSON object"},
	{op.Purge, ` `, "EOF"},
	{op.Purge, `{"expected":null}`, `expected: expected a string, got "null"`},
	{op.Purge, `{"expected":""}`, "expected a position"},
	{op.Purge, `{"expected":5}`, "expected a string"},
	{op.Purge, `{"expected":"i1:g0:5 . x"}`, "expected a position"},
	{op.Purge, `{"Expected":"i1:g0:5"}`, `unknown field "Expected"`},
	{op.Purge, `{"at":5}`, `unknown field "at"`},
	{op.Purge, `{"expected":"i1:g0:5","expected":"i1:g0:6"}`, "duplicate"},
	{op.Purge, `{}{"expected":"i1:g0:5"}`, "unexpected text after"},
	{op.Purge, `{"expected":"i1:g0:5"`, "unexpected EOF"},
	{op.Purge, `{"session":1}`, "session and sequence go together"},
	{op.DeleteRecords, `{}`, "needs the field at"},
	{op.DeleteRecords, `{"at":"i1:g0:-1"}`, "comes from a refusal"},
	{op.DeleteRecords, `{"at":"i1:g0:+-1"}`, "expected a position"},
	{op.DeleteRecords, `{"at":"i1:g+0:1"}`, "expected a position"},
	{op.DeleteRecords, `{"at":1.5}`, "expected a whole number"},
	{op.DeleteRecords, `{"at":9223372036854775808}`, "expected a whole number"},
	{op.Append, `{"payloads":[]}`, "at least one message"},
	{op.Append, `{"payloads":[null]}`, "expected a string or"},
	{op.Append, `{"payloads":[{}]}`, "expected a string or"},
	{op.Append, `{"payloads":[{"base64":"a"}]}`, "illegal base64"},
	{op.Append, "{\"payloads\":[\"\xff\"]}", "invalid UTF-8"},
	{op.Append, `{"payloads":["\ud800"]}`, "surrogate"},
	{op.Poll, `{"max":0}`, "from 1 to 10000"},
	{op.Poll, `{"strategy":"first","at":1}`, "go together"},
	{op.Poll, `{"auto_commit":true}`, "the field key"},
	{op.Poll, `{"auto_commit":"true"}`, "expected true or false"},
	{op.Poll, `{"session":1,"sequence":1}`, "only with auto_commit"},
	{op.GetBookmark, `{"key":"consumer-01"}`, "expected consumer-N"},
	{op.GetBookmark, `{"key":"consumer-4294967296"}`, "expected consumer-N"},
	{op.ListOffsets, `{"which":"latest","timestamp":1}`, "go together"},
}

func TestParseRequest(t *testing.T) {
	for _, c := range validRequests {
		got, err := parseRequest(c.want.Kind, []byte(c.body))
		require.NoError(t, err, c.body)
		require.Equal(t, c.want, got.Request, c.body)
	}
	for _, c := range invalidRequests {
		_, err := parseRequest(c.kind, []byte(c.body))
		require.ErrorContains(t, err, c.message, c.body)
	}
}

func TestEveryRefusalHasAStatus(t *testing.T) {
	for code := op.OK + 1; ; code++ {
		if _, err := op.ParseCode(code.String()); err != nil {
			return
		}
		require.NotZero(t, outcomeOf(code).status, code)
	}
}

// FuzzRequest checks that a refused request body gives a short error that promises no effect, and
// that the standard library also parses every accepted body as JSON.
func FuzzRequest(f *testing.F) {
	for _, c := range validRequests {
		f.Add(uint8(c.want.Kind), []byte(c.body))
	}
	for _, c := range invalidRequests {
		f.Add(uint8(c.kind), []byte(c.body))
	}
	f.Add(uint8(0), []byte(`{"partitions":2,"design":"advance","messages":"replicated","compact_only":true}`))
	f.Fuzz(func(t *testing.T, kind uint8, body []byte) {
		var err error
		if k := op.Kind(kind) % (op.Purge + 1); k == 0 {
			_, err = parseTopic("t", body, replica.Policy{})
		} else {
			_, err = parseRequest(k, body)
		}
		if err == nil {
			require.True(t, len(body) == 0 || stdjson.Valid(body))
			return
		}
		refusal := classify(err)
		require.Equal(t, []string{"bad-request", effectNone}, []string{refusal.Code, refusal.Effect})
		require.Less(t, len(refusal.Message), 2000)
	})
}

// FuzzPayload checks that any bytes, encoded as a JSON payload, are decoded unchanged from an
// append request.
func FuzzPayload(f *testing.F) {
	for _, s := range []string{"", "a\"\\\n\u2028", "\xff\x00", "\xed\xa0\x80", "\xffPLE\x01\x01"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		body, err := json.Marshal(map[string][]payload{"payloads": {append(payload{}, value...)}})
		require.NoError(t, err)
		r, err := parseRequest(op.Append, body)
		require.NoError(t, err)
		m, err := envelope.Decode(op.Record{Payload: r.Payloads[0]})
		require.NoError(t, err)
		require.True(t, m.Value != nil && bytes.Equal(value, m.Value), "got %q", m.Value)
	})
}
