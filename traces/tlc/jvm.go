package tlc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// An execution is one run of TLC that has started. Reading it gives TLC's output.
type execution interface {
	io.Reader
	// wait returns TLC's exit code. If clean is false, TLC has reported an error, after which
	// its JVM is not used again.
	wait(clean bool) (code int, err error)
}

// start starts TLC with resolved options, in a shared JVM if possible. The run is killed when ctx ends.
func (t Tool) start(ctx context.Context, o Options, meta string, stderr io.Writer) (execution, error) {
	if t.pool != nil {
		request := append([]string{"check", o.Dir, o.library(), o.explanation()}, o.arguments(meta)...)
		return t.pool.send(ctx, t, o, stderr, request...)
	}
	t, err := t.withLauncher(meta)
	if err != nil {
		return nil, err
	}
	cmd, err := javaCommand(ctx, t.Java, meta, t.command(o, meta)...)
	if err != nil {
		return nil, err
	}
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = o.Dir, stderr, 5*time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return process{out, cmd}, cmd.Start()
}

// withLauncher returns a tool that has a launcher, for which it may use the temporary directory scratch.
func (t Tool) withLauncher(scratch string) (Tool, error) {
	var err error
	if t.launcher == "" {
		t.launcher, err = installLauncher(scratch)
	}
	return t, err
}

// A process is a run of TLC in a JVM of its own.
type process struct {
	io.Reader
	cmd *exec.Cmd
}

func (p process) wait(bool) (int, error) { return exitCode(p.cmd) }

// exitCode waits for a process. A code other than 0 is no error.
func exitCode(cmd *exec.Cmd) (int, error) {
	err := cmd.Wait()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		err = nil
	}
	return cmd.ProcessState.ExitCode(), err
}

// javaCommand returns the command that starts a JVM for TLC. The directory scratch receives TLC's standard modules. It is
// also the JVM's home, in which a file turns off TLC's report of usage statistics.
func javaCommand(ctx context.Context, java, scratch string, args ...string) (*exec.Cmd, error) {
	settings := filepath.Join(scratch, ".tlaplus")
	if err := os.MkdirAll(settings, 0o777); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(settings, "esc.txt"), []byte("NO_STATISTICS\n"), 0o666); err != nil {
		return nil, err
	}
	return exec.CommandContext(ctx, java, append([]string{"-Djava.io.tmpdir=" + scratch, "-Duser.home=" + scratch}, args...)...), nil
}

// command returns Java's arguments for a single run. TLC keeps its states in the directory meta.
func (t Tool) command(o Options, meta string) []string {
	args := append(t.javaFlags(o), "-Dpurgelab.explain="+o.explanation())
	if len(o.Library) > 0 {
		args = append(args, "-DTLA-Library="+o.library())
	}
	return slices.Concat(args, []string{"-cp", t.classPath(), "purgelab.Launcher"}, o.arguments(meta))
}

func (o Options) library() string { return strings.Join(o.Library, string(os.PathListSeparator)) }

// noOptimizingCompiler suits a JVM that works for less than a minute, of which that compiler would take a large part.
const noOptimizingCompiler = "-XX:TieredStopAtLevel=1"

// shortRunFlags tune the JVM for a run of less than a minute.
var shortRunFlags = []string{
	"-XX:-UsePerfData",
	"-Xmn24m",                    // reusing a small young generation saves page faults and cache misses
	"-XX:MaxTenuringThreshold=0", // what survives one collection is the syntax tree or a queued state
}

// javaFlags returns the settings of the JVM that suit a run.
func (t Tool) javaFlags(o Options) []string {
	// A second garbage collector thread only pays off with several workers.
	collector := "-XX:+UseSerialGC"
	if o.Workers > 1 {
		collector = "-XX:+UseParallelGC"
	}
	// Recursive operators of the specification go as deep as a trace has ops.
	flags := []string{collector, "-Xmx" + cmp.Or(o.Heap, "4g"), "-Xss16m", "-Dfile.encoding=UTF-8"}
	if t.Archive != "" {
		// Keep the JVM's warnings out of TLC's output.
		flags = append(flags, "-XX:SharedArchiveFile="+t.Archive, "-Xlog:disable")
	}
	if o.Short {
		flags = append(flags, shortRunFlags...)
	}
	if o.Short && !t.optimize {
		flags = append(flags, noOptimizingCompiler)
	}
	if o.Short && runtime.GOOS == "linux" {
		// Java warns if the kernel has no huge pages.
		flags = append(flags, "-XX:+UseTransparentHugePages", "-XX:-PrintWarnings", "-Xlog:disable")
	}
	return flags
}
