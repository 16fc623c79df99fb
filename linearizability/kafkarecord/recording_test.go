package kafkarecord

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/verdict"
)

// outcome is what a finished recording shows.
type outcome struct {
	Summary
	*contract.Report
	allow []string // of any topic
	text  string   // of the history
}

func start(t testing.TB, patience time.Duration, bootstrap ...string) *Recorder {
	return startWith(t, Options{Bootstrap: bootstrap, Patience: patience})
}

func startWith(t testing.TB, o Options) *Recorder {
	o.Listen, o.Out = cmp.Or(o.Listen, "127.0.0.1:0"), filepath.Join(t.TempDir(), "history.jsonl")
	r, err := Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(r.disconnect)
	return r
}

func finish(t testing.TB, r *Recorder) outcome {
	summary, err := r.Finish(t.Context(), nil)
	require.NoError(t, err)
	return judge(t, r.options.Out, summary)
}

// judge checks a history under the contract that it declares.
func judge(t testing.TB, path string, summary Summary) outcome {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	h, err := contract.Load(foreign.Auto, path)
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprint(h.Notes), "ignored", "the checker must use all that the recorder writes")
	require.Empty(t, h.Declared.Excerpt)
	c, err := contract.Declared(h.Declared)
	require.NoError(t, err)
	report, err := c.Judge(t.Context(), h, contract.Options{Timeout: time.Minute})
	require.NoError(t, err)
	allow := h.Declared.Allow
	for _, o := range h.Operations() {
		allow = append(allow, o.Under().Allowances()...)
	}
	slices.Sort(allow)
	return outcome{summary, report, slices.Compact(allow), string(text)}
}

func (o outcome) String() string {
	return fmt.Sprintf("%s: %s\nerrors: %q\nomissions: %q", o.Total.Verdict, o.Total.Reason, o.Errors, o.NotJudged)
}

// requirePass requires a pass with exactly the given allowances. It keeps the history of any other outcome.
func (o outcome) requirePass(t testing.TB, allow ...string) {
	t.Helper()
	if o.Total.Verdict != verdict.Pass || len(o.Errors) > 0 {
		kept, err := os.CreateTemp("", "recording-*.jsonl")
		require.NoError(t, err)
		defer kept.Close()
		_, err = kept.WriteString(o.text)
		require.NoError(t, err)
		t.Fatalf("%s\nthe history is in %s", o, kept.Name())
	}
	require.ElementsMatch(t, allow, o.allow)
}

func (o outcome) requireFail(t testing.TB, reason string) {
	t.Helper()
	require.Equal(t, verdict.Fail, o.Total.Verdict, "%s", o)
	require.Contains(t, o.Total.Reason, reason)
}

func (o outcome) requireUndecided(t testing.TB, reason string) {
	t.Helper()
	require.Equal(t, verdict.Undecided, o.Total.Verdict, "%s", o)
	require.Contains(t, o.Total.Reason, reason)
}

func (o outcome) omits(what string) bool { return strings.Contains(fmt.Sprint(o.NotJudged), what) }

// newClient returns a client of franz-go that the test need not close.
func newClient(t testing.TB, address string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(address, ",")...), kgo.DisableClientMetrics())...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}
