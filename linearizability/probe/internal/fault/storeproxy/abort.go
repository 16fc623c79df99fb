package storeproxy

import (
	"bytes"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
)

// missingColumn is selected in the place of a statement that is to fail. The server then really aborts the
// transaction, and its error names the column.
const missingColumn = "purgelab_injected_error"

// abortable lists the verbs of the statements that take locks, so that Postgres can end them with a deadlock error at any
// isolation level.
var abortable = []string{"select", "insert", "update", "delete", "merge", "with", "copy", "truncate", "lock", "call", "do", "create", "alter", "drop"}

// canAbort reports whether Postgres can end the Query or Bind m with a conflict, and the proxy can imitate that.
//
// A commit can get a serialization failure only under Serializable (PreCommit_CheckForSerializationFailure). Under
// Repeatable Read, the statement that meets a concurrent update fails instead. The failure must also end the
// transaction, which no single message does in the place of a Bind.
func canAbort(m []byte, sql statement, t *transaction) bool {
	if sql.commits() {
		return m[0] == 'Q' && t.open && t.serializable
	}
	return slices.Contains(abortable, verb.FindString(sql.name))
}

// abort returns the message that replaces a Query or a Bind for which canAbort holds.
func abort(m []byte, sql statement) []byte {
	const failing = "select " + missingColumn
	var replacement pgproto3.Message
	switch {
	case sql.commits():
		replacement = &pgproto3.Query{String: "rollback; " + failing}
	case m[0] == 'Q':
		replacement = &pgproto3.Query{String: failing}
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
