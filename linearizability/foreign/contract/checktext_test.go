package contract

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

func TestCheck(t *testing.T) {
	const gap = "process,call,return,f,payloads,position\np,1,2,append,a,0\np,3,4,append,b,5\n"
	for _, c := range []struct {
		history string
		allow   []string
		want    verdict.Verdict
	}{{gap, nil, verdict.Fail}, {gap, []string{"holes"}, verdict.Pass}, {"", nil, verdict.Undecided}} {
		report, err := Check(t.Context(), strings.NewReader(c.history), "kafka", c.allow...)
		require.NoError(t, err)
		require.Equal(t, c.want, report.Total.Verdict, "%+v", c)
	}
	_, err := Check(t.Context(), strings.NewReader(gap), "kafak")
	require.ErrorContains(t, err, `semantics "kafak"`)
	_, err = Check(t.Context(), strings.NewReader(gap), "nats", "holes")
	require.ErrorContains(t, err, `nats has no allowance "holes"`)
	_, err = Check(t.Context(), strings.NewReader(gap+"p,,6,append,c,6\n"), "kafka")
	require.ErrorContains(t, err, "history:4:")
}
