package storeproxy

import (
	"bytes"
	"regexp"
	"strings"

	"purgelab/impl/vfs/powerfs"
)

// maxTransaction bounds the length of powerfs.Call.Transaction.
const maxTransaction = 8 << 10

var (
	comment = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/`)
	// literal matches the first string constant, and all that follows it.
	literal = regexp.MustCompile(`(?s)('|\$([a-z_]\w*)?\$).*`)
	// quoted matches a comment, a string constant or a quoted name. A body in dollar quotes has statements of its own.
	quoted = regexp.MustCompile(comment.String() + `|'[^']*'|"[^"]*"`)
	verb   = regexp.MustCompile(`[a-z]+`)
	// isolation matches a change of the isolation level. Its first group is empty unless the change is of the default.
	isolation = regexp.MustCompile(`(session\s+characteristics[^;]*?|default_)?(?:isolation\s+level|transaction_isolation)(?:\s+to\b|[\s='"])*(\w*)`)
	table     = regexp.MustCompile(`\b(?:from|into|update|copy|table)\s+(?:"?\w+"?\.)?"?([a-z_]\w*)`)
)

// statement is the text of a Query or a Parse.
type statement struct {
	text, name string
	compound   bool
}

func newStatement(sql string) statement {
	name := statementName(sql)
	several := strings.Contains(strings.Trim(quoted.ReplaceAllString(sql, " "), "; \t\r\n"), ";")
	return statement{sql, name, several || name == "call"}
}

func (s statement) commits() bool { return s.name == "commit" || s.name == "end" }

// transaction follows the transactions of one connection.
type transaction struct {
	text string
	open bool
	// serializable is set at that isolation level, and byDefault if the connection's transactions begin at it. The proxy
	// knows only what the client sends, and otherwise assumes Read Committed.
	serializable, byDefault bool
}

// newTransaction returns the state of a connection after its startup message, whose parameters may set a default.
func newTransaction(startup []byte) *transaction {
	t := &transaction{}
	t.noteIsolation(strings.NewReplacer("\x00", " ", `\`, "").Replace(string(startup)))
	return t
}

// noteIsolation applies the changes of the isolation level in a text.
func (t *transaction) noteIsolation(sql string) {
	for _, match := range isolation.FindAllStringSubmatch(strings.ToLower(sql), -1) {
		if serializable := match[2] == "serializable"; match[1] == "" {
			t.serializable = serializable
		} else {
			t.byDefault = serializable
		}
	}
}

// next returns the call that runs a statement with some values. It leaves out the values that are not text.
func (t *transaction) next(s statement, values [][]byte) powerfs.Call {
	if !t.open {
		t.text, t.serializable = "", t.byDefault
	}
	if first := verb.FindString(s.name); first == "begin" || first == "start" || first == "set" || first == "reset" {
		t.noteIsolation(s.text)
	}
	t.text += s.text
	for _, v := range values {
		if len(t.text) < maxTransaction && !bytes.ContainsFunc(v, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.text += " " + string(v)
		}
	}
	t.text = t.text[:min(len(t.text), maxTransaction)]
	t.open = (t.open || strings.HasPrefix(s.name, "begin") || strings.HasPrefix(s.name, "start")) && !s.commits() && s.name != "rollback"
	return powerfs.Call{Path: s.name, Compound: s.compound, Transaction: t.text}
}

// statementName returns the verb of a statement and, if that precedes all constants, its first table. It returns ""
// for an empty statement.
func statementName(sql string) string {
	sql = literal.ReplaceAllString(comment.ReplaceAllString(strings.ToLower(sql), " "), "")
	if match := table.FindStringSubmatch(sql); match != nil {
		return verb.FindString(sql) + "/" + match[1]
	}
	return verb.FindString(sql)
}
