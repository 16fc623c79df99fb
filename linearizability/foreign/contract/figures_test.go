package contract

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

var figuresFile = flag.String("figures", "", "the `page` whose table BenchmarkFigures or BenchmarkGrowth replaces")

// These name the generated tables of docs/benchmarks.md, in the comments that enclose them.
const (
	checkerTable = "make benchmarks"
	growthTable  = "BenchmarkGrowth"
)

const machineLine = "Measured on %d cores of %s/%s with %s.\n\n"

const figuresHeader = `| history | operations | fast: verdict | fast: seconds | fast: MiB | porcupine: verdict | porcupine: seconds | porcupine: MiB | porcupine ÷ fast |
|---|---|---|---|---|---|---|---|---|
`

// aroundTable returns the text of a page before and after the named table.
func aroundTable(t testing.TB, file, name string) (before, after string) {
	beginMark, endMark := "<!-- begin: "+name+" -->\n", "<!-- end: "+name+" -->\n"
	page, err := os.ReadFile(file)
	require.NoError(t, err)
	before, rest, begins := strings.Cut(string(page), beginMark)
	_, after, ends := strings.Cut(rest, endMark)
	require.True(t, begins && ends, "%s needs the lines %q and %q", file, beginMark, endMark)
	return before + beginMark, endMark + after
}

func TestFiguresKeepTheRestOfThePage(t *testing.T) {
	for name, heading := range map[string]string{checkerTable: "| history |", growthTable: "| contract/limit/reader |"} {
		before, after := aroundTable(t, "../../../docs/benchmarks.md", name)
		require.Contains(t, before, "## Checker")
		require.Contains(t, after, "## Server")
		require.NotContains(t, before+after, heading)
	}
}

// publish replaces the named table of the page that -figures selects, or else prints it.
func publish(b *testing.B, name, table string) {
	table = fmt.Sprintf(machineLine, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version()) + table
	if *figuresFile == "" {
		fmt.Print(table)
		return
	}
	before, after := aroundTable(b, *figuresFile, name)
	require.NoError(b, os.WriteFile(*figuresFile, []byte(before+table+after), 0o644))
}

// buildProgram builds purgelab, and returns its path.
func buildProgram(b *testing.B) string {
	program := filepath.Join(b.TempDir(), "purgelab")
	out, err := exec.Command("go", "build", "-o", program, "purgelab/cmd/purgelab").CombinedOutput()
	require.NoError(b, err, "%s", out)
	return program
}

// BenchmarkFigures measures both checkers, for the table in docs/benchmarks.md.
func BenchmarkFigures(b *testing.B) {
	const cases = "testdata/cases/"
	program, table := buildProgram(b), figuresHeader
	for _, h := range []struct{ name, file, flags string }{
		{"simulator, 4 clients", simulated(b, 4, 300), ""},
		{"simulator, 4 clients", simulated(b, 4, 5000), ""},
		{"simulator, 16 clients", simulated(b, 16, 5000), ""},
		{"simulator, 64 clients", simulated(b, 64, 2000), ""},
		{"Kafka, 3 nodes, 16 clients", cases + "kafka/k3-c16.jsonl.zst", "--semantics kafka"},
		{"Kafka, kill -9, 4 clients", cases + "kafka/k1-kill-c4.jsonl.zst", "--semantics kafka"},
		{"NATS, 16 clients", cases + "nats/r1-c16-5000.jsonl.zst", "--semantics nats --allow lagging-consumers"},
		{"NATS, 160 kills", cases + "nats/r1-160-kills.jsonl.zst", "--semantics nats --allow lagging-consumers,redelivery"},
		{"Iggy, 4 clients", cases + "iggy/c4-sync-calm-purge-auto.plain.csv.zst", "--semantics iggy"},
		{"Iggy, kill -9, 16 clients", cases + "iggy/c16-sync-kill-purge-auto.plain.csv.zst", "--semantics iggy"},
		{"RabbitMQ, 16 clients", cases + "rabbitmq/r-c16-50000.jsonl.zst", "--semantics rabbitmq"},
	} {
		by := func(checker string) figure {
			return measure(b, program, append([]string{"check", h.file, "--json", "--checker", checker}, strings.Fields(h.flags)...))
		}
		runs := []figure{by("fast"), by("fast"), by("fast")}
		slices.SortFunc(runs, func(x, y figure) int { return cmp.Compare(x.seconds, y.seconds) })
		fast, porcupine := runs[1], by("porcupine")
		ratio := fmt.Sprintf("%.1f", porcupine.seconds/fast.seconds)
		if porcupine.Verdict == verdict.Undecided {
			ratio = "> " + ratio
		}
		table += fmt.Sprintf("| %s | %d | %s | %.3f | %d | %s | %.3f | %d | %s |\n",
			h.name, fast.Operations, fast.Verdict, fast.seconds, fast.peakKiB>>10,
			porcupine.Verdict, porcupine.seconds, porcupine.peakKiB>>10, ratio)
	}
	publish(b, checkerTable, table)
}

// simulated generates a history with the simulator and returns the path of its file.
func simulated(b *testing.B, clients, ops int) string {
	file := filepath.Join(b.TempDir(), fmt.Sprintf("%d-clients-%d.jsonl", clients, ops))
	r, err := run.Run(b.Context(), run.Settings{Seed: 1, Faults: "all", Clients: clients, Ops: ops, CompactOps: 1000, NoTrace: true})
	require.NoError(b, err)
	f, err := os.Create(file)
	require.NoError(b, err)
	require.NoError(b, errors.Join(history.Write(f, r.History), f.Close()))
	return file
}

// figure is the result of checking one history, with the time and memory that the check took.
type figure struct {
	check.Result
	seconds, cpuSeconds float64
	peakKiB             int
}

// measure runs a program and returns its result and cost. It samples the peak memory from /proc,
// because rusage includes the memory of the parent process.
func measure(b *testing.B, program string, args []string) (f figure) {
	var out bytes.Buffer
	cmd, start, done := exec.Command(program, args...), time.Now(), make(chan error)
	cmd.Stdout = &out
	require.NoError(b, cmd.Start())
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			f.seconds = time.Since(start).Seconds()
			f.cpuSeconds = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
			var line struct{ Partitions []check.Result }
			require.NoError(b, json.Unmarshal(out.Bytes(), &line), "%v: %v", args, err)
			f.Result = line.Partitions[0]
			return f
		case <-time.After(max(time.Millisecond, time.Since(start)/200)):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
			if _, peak, ok := strings.Cut(string(status), "VmHWM:"); ok {
				fmt.Sscan(peak, &f.peakKiB)
			}
		}
	}
}
