package traces

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// appendAfterPurge continues the example of docs/verify.md.
const appendAfterPurge = `{"t":5,"replica":1,"partition":0,"action":"Commit","op":3,"term":1,"kind":"append","count":2,"gen":1,"offset":0,"applied":2,"start":0,"end":0}
{"t":6,"replica":1,"partition":0,"action":"Materialize","op":3,"kind":"append","count":2,"gen":1,"offset":0,"applied":3,"start":0,"end":2}
{"t":7,"replica":1,"partition":0,"action":"Reply","op":3,"kind":"append","count":2,"gen":1,"offset":0,"applied":0,"start":0,"end":0}
`

// mistakes lists typical errors in a hand-written trace, as edits of the example in docs/verify.md.
// Each entry also gives the text with which the reason for the rejection must begin.
var mistakes = []struct{ pattern, replacement, reason string }{
	{`"op":2`, `"op":1`, "op 1 is out of order: the next op to commit is 2 (op numbers start at 1"},
	{`"applied":1`, `"applied":0`, "the boot reports applied 0, but recovery from the disk yields 1 (op numbers start at 1"},
	{`.*"Boot".*\n`, ``, "the replica is not running: it needs a Boot event first"},
	{`.*"Commit".*\n`, ``, "op 2 is not committed: it needs a Commit event first"},
	{`.*"PurgeBegin".*\n`, ``, "PurgeSwitch needs a PurgeBegin first"},
	{`.*"PurgeSwitch".*\n`, ``, "the new generation's directory does not exist: PurgeComplete needs a PurgeSwitch first"},
	{`("purge"),"gen":1`, `$1`, "op 2 does not match the agreed log, which has a purge of generation 0"},
	{`("count":2),"gen":1`, `$1`, "the event reports gen 0, but the value after Commit must be 1"},
	{`("Commit","op":3.*"applied"):2`, `$1:3`, "the event reports applied 3, but the value after Commit must be 2"},
	{`"end":2`, `"end":1`, "the event reports end 1, but the value after Materialize must be 2"},
	{`("PurgeSwitch".*"applied"):1`, `$1:2`, "the event reports applied 2, but the value after PurgeSwitch must be 1"},
}

func manualPage(t *testing.T, name string) string {
	page, err := os.ReadFile("../docs/" + name)
	require.NoError(t, err)
	return string(page)
}

// firstAttempts holds the example trace of docs/verify.md, that trace with more events appended, and
// one faulty copy for each entry of mistakes.
var firstAttempts = NewTraceSet(func(t *testing.T) (list []*Trace) {
	_, example, _ := strings.Cut(manualPage(t, "verify.md"), "```json\n")
	example, _, _ = strings.Cut(example, "```")
	texts := []string{example, example + appendAfterPurge}
	for _, m := range mistakes {
		texts = append(texts, regexp.MustCompile(m.pattern).ReplaceAllString(texts[1], m.replacement))
	}
	for _, text := range texts {
		tr, err := Read(strings.NewReader(text), "mistake.ndjson")
		require.NoError(t, err)
		list = append(list, tr)
	}
	return list
})

func TestWorkedExample(t *testing.T) {
	suite.Integration(t)
	reports := firstAttempts.Reports(t)
	require.Equal(t, 6, reports[0].Events)
	for _, r := range reports[:2] {
		require.Equal(t, tlc.Pass, r.Verdict, "%s %v", r.Reason, r.Rejections)
	}
	for i, r := range reports[2:] {
		require.Equal(t, tlc.Fail, r.Verdict, "%s: %s", mistakes[i].pattern, r.Reason)
		assert.Regexp(t, "^"+regexp.QuoteMeta(mistakes[i].reason), r.Rejections[0].Reason)
	}
	message := strings.SplitAfter(reports[2].Rejections[0].Explain(reports[2].Trace), "\n")
	require.Contains(t, manualPage(t, "verify.md"), message[0]+message[1])
}
