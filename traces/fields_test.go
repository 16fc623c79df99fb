package traces

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unread gives the reason for each field of an event that no trace module reads. The key is the
// design, or * for all, and the action.
var unread = map[string]struct{ fields, why string }{
	"* Boot":                    {"key", "the validator uses the directory's name to infer a snapshot install"},
	"* CommitInstall":           {"term key", noTransferDetails},
	"* OfferTransfer":           {"term", noTransferDetails},
	"* StageManifest":           {"term kind count key", noTransferDetails},
	"* RefuseTransfer":          {"kind", "a replica may refuse a snapshot for any reason"},
	"* NewIncarnation":          {"key", "it is read as a position, in three fields"},
	"* Reply":                   {"applied start end", "they can only be 0"},
	"* JournalSync":             {state, "it reports no state"},
	"* NoReply":                 {"op " + state, "it only shows that no Reply is omitted"},
	"* PurgeDuplicate":          {"kind", "it can only be \"other\""},
	"advance Boot":              {"kind", "it can only be \"none\""},
	"reset-record Commit":       {"gen", "replicas change their generation independently of the log"},
	"reset-record Journal":      {"last", "the validator turns the event into one step for each op"},
	"reset-record Filtered":     {"key offset", "the op has no effect, and the purged bookmarks are not modelled"},
	"reset-record RequestPurge": {"applied start end", "they can only be 0"},
	"reset-record Hold":         {state, postponed},
	"reset-record Release":      {state, postponed},
	"reset-record Refuse":       {state, postponed},
}

const (
	state             = "gen applied start end"
	noTransferDetails = "the specification omits the terms, directories and sizes of a transfer"
	postponed         = "a request may be held before the purge has begun, and the event is then validated later"
)

// Every field that an event may carry reaches TLC, unless the table unread says why not.
func TestEveryFieldIsRead(t *testing.T) {
	short := map[string]string{
		"op": "op", "term": "t", "kind": "k", "key": "key", "offset": "o", "count": "n", "front": "f", "last": "l",
		"resetting": "x", "boundary": "b", "gen": "g", "applied": "ap", "start": "st", "end": "en",
	}
	unused := maps.Clone(unread)
	for _, d := range designs {
		for _, r := range d.rules {
			carried := slices.Concat(r.Needs, r.May)
			if !r.leavesDown() {
				carried = append(carried, words(state)...)
			}
			for _, field := range carried {
				if slices.Contains(slices.Concat(r.Local, r.Group), short[field]) {
					continue
				}
				keys := []string{"* " + string(r.Action), d.name + " " + string(r.Action)}
				i := slices.IndexFunc(keys, func(key string) bool { return slices.Contains(strings.Fields(unread[key].fields), field) })
				if i < 0 {
					t.Errorf("%s: no trace module reads the field %s of %s", d.name, field, r.Action)
					continue
				}
				delete(unused, keys[i])
			}
		}
	}
	require.Empty(t, unused)
}
