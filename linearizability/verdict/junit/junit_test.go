package junit

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

func TestWrite(t *testing.T) {
	var b strings.Builder
	require.NoError(t, Write(&b, "probe",
		Case{Name: "a", Verdict: verdict.Pass, Output: "x < y", Time: 1500 * time.Millisecond},
		Case{Name: "b", Verdict: verdict.Fail, Reason: "\"]]>\x1b"},
		Case{Name: "c", Verdict: verdict.Undecided, Reason: "no purge"},
	))
	require.Equal(t, `<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
  <testsuite name="probe" tests="3" failures="1" errors="1">
    <testcase classname="probe" name="a" time="1.5">
      <system-out>x &lt; y</system-out>
    </testcase>
    <testcase classname="probe" name="b" time="0">
      <failure type="violation" message="&#34;]]&gt;`+"\uFFFD"+`"></failure>
    </testcase>
    <testcase classname="probe" name="c" time="0">
      <error type="undecided" message="no purge"></error>
    </testcase>
  </testsuite>
</testsuites>
`, b.String())
}
