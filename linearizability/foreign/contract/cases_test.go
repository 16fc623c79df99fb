package contract

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// quickCaseBytes is the size of the largest recording that the quick suite checks.
const quickCaseBytes = 16 << 10

// Recordings of real brokers, and cases reduced from them, get the listed verdict and reason.
func TestCases(t *testing.T) {
	table, err := os.ReadFile("testdata/cases/cases.tsv")
	require.NoError(t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n")[1:] {
		row := strings.Split(line, "\t")
		t.Run(row[0], func(t *testing.T) {
			t.Parallel()
			file, err := os.Stat("testdata/cases/" + row[0])
			require.NoError(t, err)
			hasNoCause := row[3] == "fail" && row[4] == "" // the search for one runs until its limit
			if hasNoCause || file.Size() > quickCaseBytes {
				suite.Integration(t)
			}
			c := find(t, row[1], strings.Fields(strings.ReplaceAll(row[2], ",", " "))...)
			h, err := Load(foreign.Auto, "testdata/cases/"+row[0])
			require.NoError(t, err)
			c.TimeUnit = cmp.Or(h.TimeUnit(), "us")
			rep, err := c.Judge(t.Context(), h, Options{})
			require.NoError(t, err)
			r := rep.Partitions[max(0, slices.IndexFunc(rep.Partitions, func(r check.Result) bool { return r.Verdict == verdict.Fail }))]
			require.Equal(t, row[3:], []string{rep.Total.Verdict.String(), string(r.Class), fmt.Sprint(r.Line)}, r.Reason)
			for _, v := range r.Violations {
				require.NotEmpty(t, v.Promise)
				require.NotContains(t, fmt.Sprint(v), "\x1b")
			}
			if rep.Total.Verdict == verdict.Pass && len(rep.Partitions) > 1 && c.HasCertificates() {
				var certificate bytes.Buffer
				require.NoError(t, c.WriteCertificate(&certificate, h, rep.Partitions))
				result, _, err := c.VerifyCertificate(t.Context(), h, &certificate)
				require.NoError(t, err)
				require.Equal(t, verdict.Pass, result.Verdict, result.Reason)
			} else if rep.Total.Verdict == verdict.Pass && r.Order != nil {
				require.Equal(t, verdict.Pass, verified(t, &c, h, r.Order).Verdict)
			}
		})
	}
}

func verified(t *testing.T, c *Contract, h *History, order []model.Placed) verdict.Result {
	var certificate bytes.Buffer
	require.NoError(t, c.WriteCertificate(&certificate, h, []check.Result{{Order: order}}))
	r, _, err := c.VerifyCertificate(t.Context(), h, &certificate)
	require.NoError(t, err)
	return r
}

func TestWrongCertificates(t *testing.T) {
	c := find(t, "kafka")
	h, err := Load(foreign.Auto, "testdata/cases/kafka/k-create-time.csv")
	require.NoError(t, err)
	a, b := model.Placed{Index: 0}, model.Placed{Index: 1}
	for reason, order := range map[string][]model.Placed{"line ": {a, b}, "not in the order": {b}, "twice": {b, a, a}} {
		r := verified(t, &c, h, order)
		require.Equal(t, verdict.Undecided, r.Verdict)
		require.Contains(t, r.Reason, reason)
	}
}

// A certificate (a saved linearization) that release 30ce5cb wrote still verifies, although it
// omits the error replies that do not state the log's start and end.
func TestReleasedCertificate(t *testing.T) {
	c := find(t, "continue")
	h, err := Load(foreign.Auto, "testdata/released/kafka.jsonl.zst")
	require.NoError(t, err)
	certificate, err := os.ReadFile("testdata/released/kafka.order")
	require.NoError(t, err)
	verify := func() verdict.Verdict {
		r, _, err := c.VerifyCertificate(t.Context(), h, bytes.NewReader(certificate))
		require.NoError(t, err)
		return r.Verdict
	}
	require.Equal(t, verdict.Pass, verify())

	omitted := slices.IndexFunc(h.Foreign, func(o operation.Op) bool { return o.F == operation.DeleteRecords && o.Answer.Code != op.OK })
	h.Foreign[omitted].Ask.At = operation.At(0)
	require.Equal(t, verdict.Undecided, verify())
}
