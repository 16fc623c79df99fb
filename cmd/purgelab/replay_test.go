package main

import (
	"html"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/linearizability/run"
)

// cmdRerun implements the script command `rerun CODE FILE REGEXP`. The first group of REGEXP finds a
// printed command in FILE, which may be stdout. A shell runs it, and it must exit with CODE.
func cmdRerun(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 3 {
		ts.Fatalf("usage: rerun CODE FILE REGEXP")
	}
	match := regexp.MustCompile("(?m)" + args[2]).FindStringSubmatch(ts.ReadFile(args[1]))
	if match == nil {
		ts.Fatalf("%s has no match for %s", args[1], args[2])
	}
	command := match[1]
	if strings.HasSuffix(args[1], ".html") {
		command = html.UnescapeString(command)
	}
	ts.Logf("%s", command)
	cmdExits(ts, neg, []string{args[0], "sh", "-c", command})
}

// withheld is the value that shellWords gives to the shell variables of a command.
const withheld = "from the environment"

// shellWords returns the arguments that a shell passes to purgelab.
func shellWords(t *testing.T, command string) []string {
	sh := exec.Command("sh", "-c", `purgelab() { printf '%s\0' "$@"; }; `+command)
	for _, variable := range regexp.MustCompile(`PURGELAB_\w+`).FindAllString(command, -1) {
		sh.Env = append(sh.Env, variable+"="+withheld)
	}
	out, err := sh.Output()
	require.NoError(t, err, command)
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

// parsed returns the command that args select, with its flags set.
func parsed(t *testing.T, args ...string) *cobra.Command {
	cmd, rest, err := newRootCmd().Find(args)
	require.NoError(t, err)
	require.NoError(t, cmd.ParseFlags(rest), args)
	return cmd
}

// sampleValues returns values that a flag accepts, and that are hard to print.
func sampleValues(t *testing.T, f *pflag.Flag) []string {
	if c, ok := f.Value.(*choice); ok {
		return c.legal[:1]
	}
	text := `-it's a "b", $c`
	values := map[string][]string{
		"string": {text, ""}, "stringArray": {text, ""}, "stringSlice": {`a,"b,""c"`, `""`, ""}, "stringToString": {`a=b c,"d=e,f"`},
		"bool": {"true", "false"}, "duration": {"90s"}, "int": {"3"}, "int64": {"3"}, "uint16": {"3"}, "uint64": {"3"},
	}[f.Value.Type()]
	require.NotEmpty(t, values, "--%s has the new type %s", f.Name, f.Value.Type())
	return values
}

func TestReplayCommandRepeatsEveryFlag(t *testing.T) {
	each(newRootCmd(), func(declared *cobra.Command) {
		path := strings.Fields(declared.CommandPath())[1:]
		for round := range 3 {
			words := slices.Clone(path)
			parsed(t, path...).Flags().VisitAll(func(f *pflag.Flag) {
				values := sampleValues(t, f)
				words = append(words, "--"+f.Name+"="+values[round%len(values)])
			})
			args := []string{"a b", "-it's"}[:round]
			first := parsed(t, words...)
			second := parsed(t, shellWords(t, replayCommand(first, args))...)
			require.Equal(t, args, second.Flags().Args())
			first.Flags().VisitAll(func(f *pflag.Flag) {
				again, name := second.Flag(f.Name), declared.CommandPath()+" --"+f.Name
				require.Equal(t, !marked(f, notReplayed), again.Changed, name)
				if marked(f, secret) {
					require.Equal(t, withheld, again.Value.String(), name)
				} else if again.Changed {
					require.Equal(t, f.Value.String(), again.Value.String(), name)
				}
			})
		}
	})
}

// The probe builds its command from probe.Options. Its own test requires this file to be the
// command with every option set.
func TestProbeReplayHasEveryFlag(t *testing.T) {
	command, err := os.ReadFile("../../linearizability/probe/internal/config/testdata/replay-command.txt")
	require.NoError(t, err)
	cmd := parsed(t, shellWords(t, string(command))...)
	require.Equal(t, []string{"exec", "python3", "it's here.py"}, cmd.Flags().Args()[:3])
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		require.Equal(t, !marked(f, notReplayed), f.Changed, "--%s", f.Name)
		if marked(f, secret) {
			require.Equal(t, withheld, f.Value.String(), "--%s", f.Name)
		}
	})
}

// settingsOf returns the settings of the run that "purgelab run" makes with the given flags.
func settingsOf(t *testing.T, flags []string) run.Settings {
	var f runFlags
	cmd := &cobra.Command{}
	f.addSeed(cmd)
	f.add(cmd)
	require.NoError(t, cmd.ParseFlags(flags), flags)
	s, err := f.settings(cmd)
	require.NoError(t, err, flags)
	require.NoError(t, s.Draw())
	return s
}

// Settings must come back unchanged from their replay command. The cases must use every flag of the
// commands that make runs, and change every field.
func TestRunReplayCarriesEverySetting(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("-it's a workload", []byte(`{"client":0,"at":1,"f":"purge","value":{},"partition":0}`), 0o644))
	require.NoError(t, os.WriteFile("-a plan.json", []byte(`{"faults":[],"shows":{"says":"","class":"none","properties":[],"settings":
		{"design":"reset-record","ops":20,"hold":true,"defect":"sessions-lost-at-purge","tune":"sessions=4","replicas":5}}}`), 0o644))
	// TestScripts/rerun covers the flags that only a sweep has.
	used, changed := []string{"--seeds", "--traces", "--spec"}, []string{"Vary", "Explore", "Fixed", "NoTrace"} // Draw clears the first three
	defaults := reflect.ValueOf(settingsOf(t, []string{"--seed", "0"}))
	for _, flags := range [][]string{
		strings.Fields("--replicas 5 --partitions 2 --messages replicated --bookmarks replicated --positions bare --clients 2 --ops 9"),
		strings.Fields("--purge-ack mixed --hold --recreate 1 --compact-ops 4 --faults all --defect sessions-lost-at-purge --tune sessions=4"),
		{"--design", "reset-record", "--variant", replica.VariantNames[0], "--timeout", "1ns", "--checker", "fast"},
		{"--vary", "--recreate", "0"},
		{"--vary", "--variant=", "--recreate", "0"},
		{"--explore"},
		{"--faults", "elections"},
		{"--branches", "0:1::5,427:2:CommitInstall:9051"},
		{"--workload", "-it's a workload"},
		{"--faults", "-a plan.json"},
		{"--faults", "-a plan.json", "--workload", "-it's a workload"},
		{"--faults", "-a plan.json", "--design", "ordered", "--ops", "300", "--hold=false", "--defect", "", "--tune", "", "--replicas", "3"},
	} {
		flags = append(flags, "--seed", "7")
		s := settingsOf(t, flags)
		require.Equal(t, s, settingsOf(t, shellWords(t, s.Replay())[1:]), s.Replay())
		sweep := shellWords(t, s.ReplayOf(run.TraceAccepted))
		require.Equal(t, slices.Concat([]string{"sweep", "--seeds", "7..7", "--traces"}, shellWords(t, s.Replay())[3:]), sweep)
		parsed(t, sweep...)

		used = append(used, flags...)
		for field, value := range reflect.ValueOf(s).Fields() {
			if !reflect.DeepEqual(value.Interface(), defaults.FieldByName(field.Name).Interface()) {
				changed = append(changed, field.Name)
			}
		}
	}
	for field := range defaults.Fields() {
		require.Contains(t, changed, field.Name, "no case changes this setting")
	}
	for _, path := range [][]string{{"run"}, {"sweep"}, {"trace", "generate"}} {
		parsed(t, path...).Flags().VisitAll(func(f *pflag.Flag) {
			require.True(t, marked(f, notReplayed) || slices.Contains(used, "--"+f.Name), "no case uses %s --%s", path, f.Name)
		})
	}
}
