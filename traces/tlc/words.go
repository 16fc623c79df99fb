package tlc

import (
	"cmp"
	"strings"
)

// opFields gives readable names to the fields of the specification's log entries.
var opFields = map[string]string{
	"purge.g": "generation", "append.n": "messages", "store.o": "offset",
	"settle.g": "generation", "store.g": "generation", "commit.n": "messages", "advance.o": "offset",
}

// unsetFields holds the values with which the fields of a log entry say nothing.
var unsetFields = map[string]string{
	"append.id": "NoSession", "commit.at": "-1", "store.g": "-1",
	"append.g": "0", "append.o": "-1", "purge.o": "-1", "other.g": "0", "other.o": "-1",
}

// Plain prints a value without TLA+ notation, as the steps of a counterexample show it. An op, which is a
// record whose field k is its kind, becomes kind(fields).
func (v Value) Plain() string {
	if v.Shape == Atom {
		return strings.Trim(v.Text, `"`)
	}
	kind, _ := v.Field("k")
	isOp := strings.HasPrefix(kind.Text, `"`)
	var parts []string
	for i, item := range v.Items {
		switch {
		case len(v.Keys) == 0:
			parts = append(parts, item.Plain())
		case !isOp:
			parts = append(parts, v.Keys[i].Plain()+"="+item.Plain())
		case v.Keys[i].Text != "k" && item.Plain() != unsetFields[kind.Plain()+"."+v.Keys[i].Text]:
			parts = append(parts, cmp.Or(opFields[kind.Plain()+"."+v.Keys[i].Text], v.Keys[i].Text)+"="+item.Plain())
		}
	}
	text := strings.Join(parts, ", ")
	switch {
	case isOp:
		return kind.Plain() + "(" + text + ")"
	case v.Shape == Tuple:
		return "[" + text + "]"
	}
	return "{" + text + "}"
}
