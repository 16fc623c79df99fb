package contract

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

func TestGradualPurge(t *testing.T) {
	const (
		stored = "list-offsets which=latest position=1\nappend payloads=a;b;c subject=x position=1\nappend payloads=d;e subject=y position=4\n"
		slow   = "purge keep=1 gradual=true return=200\n"
		after  = " call=300 return=301"
		start  = "list-offsets which=earliest position="
	)
	for script, want := range map[string]verdict.Verdict{
		slow + start + "2\n" + start + "4\n" + start + "5" + after:                                        verdict.Pass,
		slow + start + "2\npoll strategy=first max=1 records=4=d":                                         verdict.Pass,
		"purge keep=1 return=200\n" + start + "2":                                                         verdict.Fail,
		slow + start + "4\n" + start + "2":                                                                verdict.Fail,
		slow + start + "6":                                                                                verdict.Fail,
		slow + start + "4" + after:                                                                        verdict.Fail,
		slow + "poll strategy=first max=9 records=1=a;3=c;4=d;5=e":                                        verdict.Fail,
		slow + "append payloads=f position=6\n" + start + "3\n" + start + "6":                             verdict.Pass,
		"purge keep=1 gradual=true outcome=info\n" + start + "2\n" + start + "3":                          verdict.Pass,
		"purge keep=1 gradual=true outcome=info\n" + start + "2\n" + start + "6":                          verdict.Fail,
		slow + "purge subject=y count=2\n" + start + "6":                                                  verdict.Pass,
		slow + "purge subject=y count=1\n" + start + "6" + after:                                          verdict.Pass,
		slow + "purge subject=x count=2":                                                                  verdict.Pass,
		slow + "purge count=0":                                                                            verdict.Fail,
		slow + start + "3\npurge subject=x count=2":                                                       verdict.Fail,
		slow + "purge subject=y count=2\n" + start + "3" + after:                                          verdict.Pass,
		slow + "purge subject=y count=2\n" + start + "3" + after + "\n" + start + "6 call=400 return=401": verdict.Fail,
	} {
		report := reportOf(t, find(t, "nats"), loadScript(t, stored+"poll strategy=first max=1 records=1=a\n"+script))
		require.Equal(t, want, report.Total.Verdict, "%s\n%s", script, report.Total.Reason)
	}
}

func TestGradualNeedsAPlainKeep(t *testing.T) {
	for _, purge := range []string{"purge", "purge keep=1 subject=x", "purge keep=1 count=1"} {
		_, err := Check(t.Context(), strings.NewReader(sequentialTable(purge+" gradual=true")), "nats")
		require.ErrorContains(t, err, "gradual: allowed only", purge)
	}
}
