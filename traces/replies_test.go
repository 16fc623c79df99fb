package traces

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

// replyTrace returns a trace in which one replica appends two messages and purges, with the replies that edit leaves.
func replyTrace(t *testing.T, header string, edit func(lines []string) []string) *Trace {
	const none = `"applied":0,"start":0,"end":0`
	lines := edit([]string{
		`"Boot","kind":"none","front":1,"offset":0,"applied":1,"start":0,"end":0`,
		`"Commit","op":2,"term":1,"kind":"append","count":2,"offset":0,"applied":1,"start":0,"end":0`,
		`"Materialize","op":2,"kind":"append","count":2,"offset":0,"applied":2,"start":0,"end":2`,
		`"Reply","op":2,"kind":"append","count":2,"offset":0,` + none,
		`"Commit","op":3,"term":1,"kind":"purge","gen":1,"offset":0,"applied":2,"start":0,"end":2`,
		`"PurgeBegin","op":3,"gen":1,"offset":0,"applied":2,"start":0,"end":2`,
		`"PurgeSwitch","op":3,"gen":1,"offset":0,"applied":2,"start":0,"end":2`,
		`"PurgeComplete","op":3,"gen":1,"offset":0,"applied":3,"start":0,"end":0`,
		`"Reply","op":3,"kind":"purge","gen":1,"offset":0,` + none,
	})
	text := fmt.Sprintf(`{"format":"purgelab-trace","design":"ordered","replicas":1,"partitions":1,%s}`, header)
	for _, line := range lines {
		text += "\n" + `{"t":0,"replica":1,"partition":0,"action":` + line + "}"
	}
	trace, err := Read(strings.NewReader(text), "trace")
	require.NoError(t, err)
	return trace
}

func TestRepliesAreChecked(t *testing.T) {
	const current, appendReply, purgeReply = `"version":3`, 3, 8
	move := func(from, to int) func([]string) []string {
		return func(lines []string) []string {
			line := lines[from]
			copy(lines[to+1:from+1], lines[to:from])
			lines[to] = line
			return lines
		}
	}
	replace := func(at int, old, new string) func([]string) []string {
		return func(lines []string) []string {
			lines[at] = strings.Replace(lines[at], old, new, 1)
			return lines
		}
	}
	promise := func(lines []string) []string {
		early := strings.Replace(lines[purgeReply], `"op":3,"kind":"purge"`, `"kind":"accepted"`, 1)
		return append([]string{lines[0], early}, lines[1:]...)
	}
	cases := []struct {
		header  string
		edit    func([]string) []string
		verdict tlc.Verdict
		text    string
	}{
		{current, move(0, 0), tlc.Pass, "2 checked, 0 never sent"},
		{current, move(purgeReply, 5), tlc.Pass, "2 checked"}, // at the commit, before the marker
		{current, replace(purgeReply, `"Reply","op":3,"kind":"purge","gen":1`, `"NoReply","op":3`), tlc.Pass, "1 checked, 1 never sent"},
		{current + `,"purgeAck":"accepted"`, promise, tlc.Pass, "3 checked"},
		{`"version":2`, func(lines []string) []string { return append(lines[:appendReply], lines[appendReply+1:purgeReply]...) }, tlc.Pass, "were not checked"},
		{current, func(lines []string) []string { return lines[:purgeReply] }, tlc.Undecided, "op 3, on line 6, has neither a Reply nor a NoReply"},
		{current, promise, tlc.Fail, "only promises a purge"},
		{current, move(purgeReply, 4), tlc.Fail, "concerns op 3, but the last committed op is 2"},
		{current, move(appendReply, 1), tlc.Fail, "concerns op 2, but the last committed op is 1"},
		{current, replace(purgeReply, `"op":3,`, ""), tlc.Fail, "no such purge is committed"},
		{current, replace(purgeReply, `"gen":1`, `"gen":2`), tlc.Fail, "but op 3 is a purge of generation 1"},
		{current, replace(appendReply, `"offset":0`, `"offset":1`), tlc.Fail, "gives offset 1, but the messages of op 2 begin at offset 0"},
		{current, replace(appendReply, `"count":2`, `"count":1`), tlc.Fail, "an append of 1, but op 2 is an append of 2"},
		{current, replace(appendReply, `"kind":"append","count":2`, `"kind":"other"`), tlc.Fail, "refuses op 2, which took effect"},
		{current, replace(appendReply, `"kind":"append","count":2`, `"kind":"advance"`), tlc.Fail, "but op 2 is an append"},
		{current, replace(appendReply, `"kind":"append","count":2`, `"kind":"delete","key":"consumer-1"`), tlc.Fail, "but op 2 is an append"},
	}
	var list []*Trace
	for _, c := range cases {
		list = append(list, replyTrace(t, c.header, c.edit))
	}
	for i, r := range validate(t, list...) {
		text := r.Reason + r.Replies.String()
		for _, x := range r.Rejections {
			text += x.Reason
		}
		require.Equal(t, cases[i].verdict, r.Verdict, "case %d: %s", i, text)
		require.Contains(t, text, cases[i].text)
	}
}
