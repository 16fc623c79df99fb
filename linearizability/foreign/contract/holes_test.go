package contract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
)

// Iggy answers a poll beyond the end with nothing, so such a poll does not show that the log has skipped offsets.
func TestEmptyPollBeyondTheEndIsNoHole(t *testing.T) {
	const (
		purged = "append payloads=a position=0\npoll strategy=first max=9 records=0=a\npurge\npoll strategy=first max=9\n"
		beyond = "poll strategy=offset at=1 max=9\nappend payloads=b position=0\n"
	)
	c := declared(t, history.Declaration{Semantics: "iggy", Allow: []string{"holes"}})
	require.Regexp(t, "^pass", summary(t, reportOf(t, c, loadScript(t, purged+beyond+"poll strategy=first max=9 records=0=b"))))
	require.Regexp(t, "^fail", summary(t, reportOf(t, c, loadScript(t, purged+beyond+"poll strategy=first max=9"))))
}
