package storeproxy

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"
)

// missingColumn is selected in the place of a statement that is to fail. The server then really aborts the
// transaction, and its error names the column.
const missingColumn = "purgelab_injected_error"

// abort returns the message that replaces a Query or a Bind. A commit that fails also ends its transaction. No single
// message does that for a Bind, so abort returns nil, and the connection is lost instead.
func abort(m []byte, sql statement) []byte {
	const failing = "select " + missingColumn
	var replacement pgproto3.Message
	switch simple := m[0] == 'Q'; {
	case simple && sql.commits():
		replacement = &pgproto3.Query{String: "rollback; " + failing}
	case simple:
		replacement = &pgproto3.Query{String: failing}
	case sql.commits():
		return nil
	default: // the server then skips all messages up to the next Sync
		replacement = &pgproto3.Parse{Name: missingColumn, Query: failing}
	}
	m, _ = replacement.Encode(nil) // fails only for a huge message
	return m
}

// asConflict turns the replies to abort's message into the error with which Postgres ends one of two conflicting transactions.
func asConflict(reply []byte, sql statement) []byte {
	conflict := pgproto3.ErrorResponse{Severity: "ERROR", SeverityUnlocalized: "ERROR", Code: "40P01", Message: "deadlock detected, " + injectedText}
	if sql.commits() {
		conflict.Code, conflict.Message = "40001", "could not serialize access, "+injectedText
	}
	switch {
	case reply[0] == 'C' && sql.commits(): // of the rollback
		return nil
	case reply[0] == 'E' && bytes.Contains(reply, []byte(missingColumn)):
		reply, _ = conflict.Encode(nil) // fails only for a huge message
	}
	return reply
}
