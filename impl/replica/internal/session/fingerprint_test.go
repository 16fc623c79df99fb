package session

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

func reopened(t *testing.T, encoded []byte) *Table {
	var entries []*Entry
	require.NoError(t, codec.Decode(encoded, &entries))
	table, err := Restore(entries, 2)
	require.NoError(t, err)
	return table
}

func TestRetryMustEqualItsOriginal(t *testing.T) {
	table := NewTable(2)
	original := op.Request{Kind: op.Append, Session: table.Register(1, 2), Sequence: 1, Payloads: []op.Payload{"a", "bc"}, Expected: &op.Position{}}
	table.Record(3, &original, op.Reply{Count: 7})
	changes := map[string][]any{
		"Kind":       {op.Poll, op.StoreBookmark, op.DeleteBookmark, op.DeleteRecords, op.Purge},
		"Payloads":   {[]op.Payload{"a", "bd"}, []op.Payload{"ab", "c"}, []op.Payload{"a"}, []op.Payload{"a", "bc", ""}},
		"Key":        {op.Key{ID: 1}, op.Key{Kind: 1}},
		"At":         {op.Position{Incarnation: 1}, op.Position{Generation: 1}, op.Position{Offset: 1}},
		"Bare":       {true},
		"Strategy":   {op.Last},
		"Reset":      {op.Fail},
		"Max":        {uint32(1)},
		"AutoCommit": {true},
		"Timestamp":  {op.Timestamp(1)},
		"Expected":   {(*op.Position)(nil), &op.Position{Offset: 1}},
		"Original":   {uint64(1)},
	}
	// These address a request, are set by a server, or are not used by the mutations of a session.
	ignored := []string{"Partition", "Session", "Sequence", "Incarnation", "Batch", "MaxBytes", "Which", "Intent", "MayLose"}
	for _, table := range []*Table{table, reopened(t, table.Append(nil))} {
		for _, f := range reflect.VisibleFields(reflect.TypeFor[op.Request]()) {
			if changes[f.Name] == nil {
				require.Contains(t, ignored, f.Name)
			}
			for _, value := range changes[f.Name] {
				other := original
				reflect.ValueOf(&other).Elem().FieldByIndex(f.Index).Set(reflect.ValueOf(value))
				status, reply := table.Check(&other)
				require.Equal(t, []any{Rejected, op.StaleSequence}, []any{status, reply.Code}, "%s %v", f.Name, value)
			}
		}
		readdressed, rewritten := original, original
		readdressed.Incarnation = 2
		rewritten.Original, rewritten.Payloads = Fingerprint(&original), []op.Payload{"wrapped"}
		for _, retry := range []*op.Request{&original, &readdressed, &rewritten} {
			status, reply := table.Check(retry)
			require.Equal(t, []any{Retry, op.Reply{Count: 7}}, []any{status, reply})
		}
	}
}

// Releases with and without fingerprints read each other's checkpoints and snapshots.
func TestSessionsWithoutFingerprints(t *testing.T) {
	type earlier struct {
		_        struct{} `cbor:",toarray"`
		ID       op.Session
		Sequence op.Sequence
		Reply    op.Reply
		LastUsed op.Number
	}
	table := NewTable(2)
	id := table.Register(1, 2)
	table.Record(3, appendAs(id, 5), op.Reply{Count: 7})
	var entries []earlier
	require.NoError(t, codec.Decode(table.Append(nil), &entries))
	require.Equal(t, []earlier{{ID: id, Sequence: 5, Reply: op.Reply{Count: 7}, LastUsed: 3}}, entries)

	status, reply := reopened(t, codec.Encode(entries)).Check(appendAs(id, 5))
	require.Equal(t, []any{Retry, op.Reply{Count: 7}}, []any{status, reply})
}

// Checkpoints store fingerprints, so another value would refuse the retries that follow an upgrade.
func TestFingerprintIsStable(t *testing.T) {
	require.Equal(t, uint64(0x794dae299500214), Fingerprint(&op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}}))
}
