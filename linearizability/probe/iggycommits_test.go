package probe

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

const (
	// pullRequestPage opens with a table of what each script did on three commits of Iggy's pull request 4130.
	pullRequestPage = "../../docs/findings/iggy-4130.md"
	// pullRequestScripts is the directory of the track record with the scripts that were written for that table.
	pullRequestScripts = "iggy-4130/"
	// pullRequestVersion is what all three commits report, so only their behaviour tells them apart.
	pullRequestVersion = "Iggy 0.9.0"
)

var (
	pullRequestCommits = []string{"2894368", "691ad0f", "f94a3e01"}
	// scriptRow matches a row of that table: its script, and a cell for each commit.
	scriptRow = regexp.MustCompile(`(?m)^\|.*\| \[[^]]+\]\(\.\./bugs/(\S+)\.txt\) \| ([^|]+) \| ([^|]+) \| ([^|]+) \|$`)
	// verdictCount matches how many runs had a verdict, as in "3 pass".
	verdictCount = regexp.MustCompile(`\b[1-9]\d* (pass|fail|undecided)\b`)
)

// statedRuns is a script, and the verdicts that its runs had on each commit.
type statedRuns struct {
	script   string
	verdicts map[string][]string
	// hangs holds the commits on which the script fails because a request hangs.
	hangs []string
}

// allows reports whether a run agrees with those on a commit.
func (s *statedRuns) allows(commit string, r *Result) bool {
	hung := slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return v.Class == broker.NodeFailed })
	return slices.Contains(s.verdicts[commit], r.Verdict.String()) && hung == slices.Contains(s.hangs, commit)
}

func readStatedRuns(t *testing.T) (rows []statedRuns) {
	page := string(readFile(t, pullRequestPage))
	require.Contains(t, page, "| Script | "+strings.Join(pullRequestCommits, " | ")+" |\n")
	for _, cells := range scriptRow.FindAllStringSubmatch(page, -1) {
		row := statedRuns{script: cells[1], verdicts: map[string][]string{}}
		for i, commit := range pullRequestCommits {
			for _, count := range verdictCount.FindAllStringSubmatch(cells[2+i], -1) {
				row.verdicts[commit] = append(row.verdicts[commit], count[1])
			}
			if strings.Contains(cells[2+i], "hang") {
				row.hangs = append(row.hangs, commit)
			}
			require.NotEmpty(t, row.verdicts[commit], "%s has no runs on %s", row.script, commit)
		}
		rows = append(rows, row)
	}
	return rows
}

func TestFindingStatesTheRunsOfItsScripts(t *testing.T) {
	rows := readStatedRuns(t)
	for _, b := range trackRecord(t) {
		if b.ofPullRequest() {
			require.True(t, slices.ContainsFunc(rows, func(r statedRuns) bool { return r.script == b.File }), "the table lacks %s", b.File)
			require.Contains(t, b.Text, "\n# only with pull request 4130\n", "%s would excuse the failures of a release", b.File)
		}
	}
}

func TestFindingRequiresTheStallOnTheHead(t *testing.T) {
	rows := readStatedRuns(t)
	stall := rows[slices.IndexFunc(rows, func(r statedRuns) bool { return r.script == pullRequestScripts+"stall" })]
	head := pullRequestCommits[len(pullRequestCommits)-1]
	failed := func(class broker.Class) *Result {
		return &Result{Verdict: verdict.Fail, Violations: []check.Violation{{Class: class}}}
	}
	require.True(t, stall.allows(head, failed(broker.NodeFailed)))
	for _, other := range []*Result{{Verdict: verdict.Pass}, {Verdict: verdict.Undecided}, failed(broker.LostAppend)} {
		require.False(t, stall.allows(head, other), other.Verdict)
	}
}

// The server that PURGELAB_IGGY names must give every script the verdict of one and the same commit.
func TestIggyAgreesWithTheFinding(t *testing.T) {
	suite.E2E(t, "iggy")
	server, candidates := locatedIggy(t, pullRequestVersion), slices.Clone(pullRequestCommits)
	for _, row := range readStatedRuns(t) {
		o := Defaults("iggy")
		o.ServerBin, o.Out, o.Replay, o.ShrinkTimeout = server, t.TempDir(), row.script, 0
		r := mustRun(t, o)
		t.Logf("%s: %s %s", row.script, r.Verdict, r.Reason)
		candidates = slices.DeleteFunc(candidates, func(commit string) bool { return !row.allows(commit, r) })
		require.NotEmpty(t, candidates, "no commit has all these verdicts")
	}
	t.Logf("the server behaves as %s", strings.Join(candidates, " or "))
}

// locatedIggy returns the server that PURGELAB_IGGY names, and skips the test unless that has the version.
func locatedIggy(t *testing.T, version string) string {
	server := located(t, "PURGELAB_IGGY")
	printed, err := exec.CommandContext(t.Context(), server, "--version").Output()
	require.NoError(t, err)
	if !slices.Contains(strings.Fields(string(printed)), strings.TrimPrefix(version, "Iggy ")) {
		suite.Unsupported(t, "PURGELAB_IGGY does not name", version)
	}
	return server
}
