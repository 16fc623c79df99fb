package userspec

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// gatewayTrace returns fully logged events of Gateway.tla, in which the gateways take turns to delete each new record.
func gatewayTrace(events int) []byte {
	type call struct {
		pc string
		o  int
	}
	var out bytes.Buffer
	var end, stored, asked int
	var cache [2]int
	calls := [2]call{{"idle", 0}, {"idle", 0}}
	for i := range events {
		g := i / 5 % 2
		args := fmt.Sprintf(`"g":%d`, g+1)
		action := []string{"Produce", "Probe", "Read", "Store", "Refresh"}[i%5]
		switch action {
		case "Produce":
			end, args = end+1, ""
		case "Probe":
			calls[g], asked, args = call{"read", end}, end, fmt.Sprintf(`%s,"o":%d`, args, end)
		case "Read":
			calls[g].pc = "store"
		case "Store":
			calls[g], stored, cache[g] = call{"idle", 0}, end, end
		}
		fmt.Fprintf(&out, `{"action":%q,"args":{%s},"state":{"id":0,"end":%d,"stored":%d,"cut":%[4]d,"asked":%d,"earliest":-1,"late":[],`, action, args, end, stored, asked)
		fmt.Fprintf(&out, `"call":[{"pc":%q,"o":%d,"id":0},{"pc":%q,"o":%d,"id":0}],`, calls[0].pc, calls[0].o, calls[1].pc, calls[1].o)
		fmt.Fprintf(&out, `"cache":[{"id":0,"o":%d},{"id":0,"o":%d}]}}`+"\n", cache[0], cache[1])
	}
	return out.Bytes()
}

func TestLongTrace(t *testing.T) {
	suite.Integration(t)
	const events = 100_000
	text := gatewayTrace(events)
	changed := bytes.Replace(text, []byte(`"stored":20000,`), []byte(`"stored":20001,`), 1)
	var list []*Trace
	for _, text := range [][]byte{text, changed} {
		trace, err := Read(bytes.NewReader(text), "t")
		require.NoError(t, err)
		list = append(list, trace)
	}
	o, done := optionsFor(t, "Gateway", "MaxEnd=1000000"), 0
	o.Jobs, o.Progress = 2, func(n, _ int) { done = n }
	reports, err := Validate(t.Context(), findTLC(t), o, list)
	require.NoError(t, err)
	require.Equal(t, tlc.Pass, reports[0].Verdict, reports[0].Reason)
	require.Empty(t, reports[0].Coverage.Uncompared)
	require.Equal(t, tlc.Fail, reports[1].Verdict, reports[1].Reason)
	require.Equal(t, events-1, reports[1].Rejections[0].Line)
	require.Less(t, len(reports[1].Rejections[0].Steps), 50, "the search must forget earlier states")
	require.Equal(t, 2*events, done)
}

// BenchmarkAgainstTraceModule compares Validate with TraceGateway.tla on the same file. Each starts a JVM of its own.
func BenchmarkAgainstTraceModule(b *testing.B) {
	tool, dir := findTLC(b), b.TempDir()
	require.NoError(b, os.CopyFS(dir, os.DirFS("testdata")))
	out, err := exec.Command("javac", "-cp", tool.Jar, filepath.Join(dir, "Json.java")).CombinedOutput()
	require.NoError(b, err, "%s", out)
	file := filepath.Join(dir, "trace.ndjson")

	for _, events := range []int{10_000, 100_000} {
		require.NoError(b, os.WriteFile(file, gatewayTrace(events), 0o666))
		measure(b, fmt.Sprintf("%d/purgelab", events), func(b *testing.B) {
			defer tlc.KeepJVMs()() // its JVM must end, to be counted
			f, err := os.Open(file)
			require.NoError(b, err)
			defer f.Close()
			trace, err := Read(f, file)
			require.NoError(b, err)
			reports, err := Validate(b.Context(), tool, optionsFor(b, "Gateway", "MaxEnd=1000000"), []*Trace{trace})
			require.NoError(b, err)
			require.Equal(b, tlc.Pass, reports[0].Verdict, reports[0].Reason)
		})
		for _, short := range []bool{false, true} {
			measure(b, fmt.Sprintf("%d/module/tuned=%t", events, short), func(b *testing.B) {
				res, err := tlc.Run(b.Context(), tool, tlc.Options{Dir: dir, Module: "TraceGateway.tla", Config: "TraceGateway.cfg", Short: short})
				require.NoError(b, err)
				require.Equal(b, tlc.Pass, res.Verdict, res.Reason)
				require.EqualValues(b, events+1, res.Distinct)
			})
		}
	}
}

// measure reports the processor time of a function, with that of its child processes.
func measure(b *testing.B, name string, run func(*testing.B)) {
	used := func() (total time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var usage syscall.Rusage
			require.NoError(b, syscall.Getrusage(who, &usage))
			total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		}
		return total
	}
	b.Run(name, func(b *testing.B) {
		before := used()
		for b.Loop() {
			run(b)
		}
		b.ReportMetric((used()-before).Seconds()/float64(b.N), "cpu-s/op")
	})
}
