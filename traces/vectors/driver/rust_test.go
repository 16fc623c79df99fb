package driver_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/play"
)

// outputIn runs a program that must succeed in a directory, and returns its standard output.
func outputIn(t *testing.T, dir, program string, args ...string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s%s", cmd, out, &stderr)
	return string(out)
}

// tableRows returns the words in each row of a printed table of guarantees.
func tableRows(t *testing.T, report string) [][]string {
	_, table, found := strings.Cut("\n"+report, "\nguarantee ")
	require.True(t, found, report)
	table, _, _ = strings.Cut(table, "\n\n")
	var rows [][]string
	for line := range strings.Lines(table) {
		rows = append(rows, strings.Fields(line))
	}
	return rows
}

func TestRustExample(t *testing.T) {
	suite.E2E(t, "rust")
	suites := writtenSuites(t)
	target := suite.ToolPath("rust-example")
	t.Setenv("PURGELAB_VECTORS", suites)
	t.Setenv("CARGO_TARGET_DIR", target)
	if suite.Exhaustive() {
		t.Setenv("PURGELAB_ALL_CASES", "1")
	}
	// Cargo writes a lock file, so it runs on a copy.
	const example = "../../../traces/rust-example"
	crate := t.TempDir()
	for _, dir := range []string{"src", "tests"} {
		require.NoError(t, os.CopyFS(filepath.Join(crate, dir), os.DirFS(filepath.Join(example, dir))))
	}
	manifest, err := os.ReadFile(filepath.Join(example, "Cargo.toml"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(crate, "Cargo.toml"), manifest, 0o666))

	require.Contains(t, outputIn(t, crate, "cargo", "test", "--test", "vectors"), "6 passed; 0 failed; 0 ignored")
	require.Contains(t, outputIn(t, crate, "cargo", "test", "--test", "evidence"), "1 passed; 0 failed; 0 ignored")
	outputIn(t, crate, "cargo", "clippy", "--all-targets", "--", "--deny", "warnings")

	// Both drivers must print the same table. Each row names the suite, and the example's options, bug and waivers.
	for _, settings := range []string{
		"purge",
		"purge resend purges-before-install durable-appends append-not-durable",
		"purge generation-advances-after-failed-cleanup",
		"purge marker-not-durable",
		"purge cutoff-restored-without-journal",
		"purge resend bookmark-stored-before-checkpoint same-instant",
		"delete-records resend start-stored-lazily",
		"delete-records deletion-raises-bookmark bookmark-stays",
		"delete-records resend deletion-stops-at-batch",
		"delete-records deletion-stops-at-batch exact-deletion",
		"delete-records resend durable-appends recovery-trusts-cache",
		"delete-records negative-offset-deletes-everything",
	} {
		t.Run(settings, func(t *testing.T) {
			words := strings.Fields(settings)
			cases := sample(13, quick(generated(t, words[0])))
			// These show the bugs that a sample can miss.
			for _, extra := range only(words[0], append(load(t, storedCases), stored(t, "delete-records-030")...)) {
				if !slices.ContainsFunc(cases, func(c play.Case) bool { return c.Name == extra.Name }) {
					cases = append(cases, extra)
				}
			}
			slices.SortFunc(cases, func(a, b play.Case) int { return strings.Compare(a.Name, b.Name) })
			dir := t.TempDir()
			for _, c := range cases {
				file := c.Name + vectors.Extension + ".gz"
				require.NoError(t, os.Symlink(filepath.Join(suites, file), filepath.Join(dir, file)))
			}
			var options play.Options
			command := []string{filepath.Join(target, "debug", "adapter")}
			for _, word := range words[1:] {
				if g := vectors.Guarantee(word); slices.Contains(play.Waivable, g) {
					options.Waive = append(options.Waive, g)
				} else {
					command = append(command, word)
				}
			}
			inRust := outputIn(t, crate, filepath.Join(target, "debug", "table"), append([]string{dir}, words...)...)
			report := runCommand(t, cases, options, command...)
			// The last rows are failed-fsync and torn-writes, which only the driver's disk tests.
			rows := tableRows(t, report.String())
			require.Equal(t, rows[:len(rows)-2], tableRows(t, inRust))
			broken := slices.ContainsFunc(report.Guarantees, func(row play.Row) bool { return row.Broken > 0 })
			require.Equal(t, len(words) > 1, broken, "the sample must show the bug\n%s", report)
		})
	}
}
