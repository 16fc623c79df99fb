package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
)

type checkCommand struct {
	contractFlags
	checker                   *choice
	timeout                   time.Duration
	merge                     bool
	html, certificate, verify string
	junit                     junitFlag
}

func newCheckCmd() *cobra.Command {
	var f checkCommand
	cmd := &cobra.Command{
		Use:   "check FILE...",
		Short: "Check recorded client histories for linearizability",
		Long: `Check that recorded client histories are linearizable: every operation can take
effect at one instant between its call and its return, in an order in which the
contract produces the recorded replies. Histories may come from 'purgelab run' or
from a real broker. The contract is the one that --semantics selects, or else the
one that the file declares, or else kafka if the file has Kafka's names. Files may be
compressed with gzip or zstd, and - reads standard input.

If nothing states the contract, or the offset that a commit records, the history is
checked under each reading. If their verdicts differ, it is undecided, and the output
names the flag to add.

The output names the contract and the checker that decided. A pass says what it rests
on and what was not checked; one that would rest on nothing is undecided. Any other
verdict ends with a command, such as 'purgelab help lost append', that explains it.
In the manual, docs/history.md describes the file formats and docs/checking.md the contracts.

Exit codes: 0 every history is linearizable, 1 one is not, 2 undecided, 3 bad usage
or an unreadable file.`,
		Example: `  purgelab check out/seven/history.jsonl
  purgelab check theirs.jsonl --semantics kafka --commits next-offset --html why.html
  purgelab check jepsen/history.edn --semantics kafka --allow holes
  purgelab check client-1.csv client-2.csv --merge --semantics nats
  purgelab check out/seven/history.jsonl --certificate seven.order
  purgelab check out/seven/history.jsonl --verify seven.order`,
		Args: someOf("FILE"),
		RunE: f.run,
	}
	f.add(cmd)
	f.checker = addChecker(cmd)
	cmd.Flags().DurationVar(&f.timeout, "timeout", 2*time.Minute, "time limit per partition, after which the verdict is undecided (0 leaves only the limit on search steps)")
	cmd.Flags().BoolVar(&f.merge, "merge", false, "check the files as one history, with one file per client and a common clock")
	cmd.Flags().StringVar(&f.html, "html", "", "write a page with the violations on a timeline to this `file`")
	cmd.Flags().StringVar(&f.certificate, "certificate", "", "write the linearization that proves a pass to this `file`")
	cmd.Flags().StringVar(&f.verify, "verify", "", "verify the history against the certificate in this `file` instead of searching")
	markNotReplayed(cmd.Flags(), "html", "certificate")
	f.junit.add(cmd)
	return cmd
}

// addChecker gives a command the flag --checker.
func addChecker(cmd *cobra.Command) *choice {
	c := newChoice(check.Checkers[0], check.Checkers...)
	cmd.Flags().Var(c, "checker", "linearizability checker: "+c.list()+"; auto runs both on short histories")
	completeChoices(cmd, "checker", c)
	return c
}

func (f *checkCommand) run(cmd *cobra.Command, files []string) error {
	histories := [][]string{files}
	if !f.merge {
		histories = slices.Collect(slices.Chunk(files, 1))
	}
	if (f.certificate != "" || f.verify != "") && len(histories) > 1 {
		return usageError("--certificate and --verify take one history, but %d were given", len(histories))
	}
	if err := prepareOutput("certificate", f.certificate, certificateKind); err != nil {
		return err
	}
	pages := make([]string, len(histories))
	if f.html != "" {
		pages = pageFiles(f.html, histories)
		for _, page := range pages {
			if err := prepareOutput("html", page, report.Kind); err != nil {
				return err
			}
		}
	}
	code := exitPass
	for i, paths := range histories {
		begin := time.Now()
		var text strings.Builder
		line, err := f.check(cmd, &text, paths, pages[i])
		if err != nil {
			return err
		}
		f.junit.record(junit.Case{Name: line.File, Verdict: line.Verdict, Reason: line.Reason, Output: text.String(), Time: time.Since(begin)})
		if jsonWanted(cmd) {
			err = writeJSON(cmd.OutOrStdout(), line)
		} else {
			_, err = io.WriteString(cmd.OutOrStdout(), text.String())
		}
		if err != nil {
			return err
		}
		code = worse(code, line.Verdict.ExitCode())
	}
	return exitWith(code)
}

// checkLine is the verdict on one history.
type checkLine struct {
	File       string               `json:"file"`
	Partitions []check.Result       `json:"partitions"`
	NotJudged  []contract.NotJudged `json:"not_judged"`
	Checker    string               `json:"checker,omitempty"`
	Contract   *history.Declaration `json:"contract"`
	Evidence   *check.Evidence      `json:"evidence,omitempty"`
	// AcceptedBy lists the other contracts that accept a history that does not pass, and whose contract nobody has named.
	AcceptedBy []string `json:"accepted_by,omitempty"`
	// AcceptedWith lists the allowances of which any one makes a failing history pass.
	AcceptedWith []string `json:"accepted_with,omitempty"`
	// Readings says how synonyms of field names and other undefined forms were understood.
	Readings []string `json:"readings,omitempty"`
	// WithNextOffset is the verdict under --commits next-offset, if the history is undecided because the conventions disagree.
	WithNextOffset string `json:"with_next_offset_commits,omitempty"`
	verdict.Result
	contract.Findings
}

// check checks one history, and prints the result to the writer text.
func (f *checkCommand) check(cmd *cobra.Command, text io.Writer, paths []string, page string) (*checkLine, error) {
	resumeCollection := postponeCollection()
	h, c, err := f.read(cmd, paths)
	resumeCollection()
	if err == nil {
		paceCollection(h.Len())
	}
	switch {
	case err != nil:
		return nil, err
	case f.verify != "":
		return verifyHistory(cmd, text, f.verify, c, h)
	case h.Len() == 0 && !h.Availability.Recorded:
		return nil, usageError("%s: no operations to check", h.Path)
	}
	found, err := c.Judge(cmd.Context(), h, contract.Options{Timeout: f.timeout, Checker: f.checker.value})
	if _, ok := errors.AsType[*foreign.Error](err); ok {
		return nil, &exitError{exitUsage, err}
	}
	if err == nil {
		found = found.Resolved()
	}
	if err == nil && f.certificate != "" {
		err = writeCertificate(cmd, f.certificate, c, found.History, found.Partitions)
	}
	if err == nil && page != "" {
		err = writeHTML(cmd, page, checkPage(h, c, found, replayCommand(cmd, paths)))
	}
	if err != nil {
		return nil, err
	}
	line := &checkLine{
		File: h.Path, Partitions: found.Partitions, NotJudged: found.NotJudged, Checker: check.DecidedBy(found.Partitions),
		Contract: c.Declaration(), Evidence: found.Evidence, Result: found.Total, Findings: found.Findings,
		AcceptedWith: c.AcceptingAllowances(cmd.Context(), h, found), Readings: found.History.Readings,
	}
	if found.Total.Verdict != verdict.Pass && c.Assumed && jsonWanted(cmd) {
		line.AcceptedBy = c.Acceptors(cmd.Context(), h)
	}
	if other, differs := c.WithNextOffsetCommits(cmd.Context(), h, found); differs {
		line.WithNextOffset = other.String()
	}
	if err := printCheck(text, h, c, found, line); err != nil || !check.ModelsDisagree(found.Partitions) {
		return line, err
	}
	_, err = fmt.Fprintf(text, "  with the reference model alone: %s\n", replayLine(cmd, "checker").Flag("checker", check.Porcupine).Args(paths...))
	return line, err
}

func printCheck(out io.Writer, h *contract.History, c *contract.Contract, report *contract.Report, line *checkLine) error {
	name, total := h.Path, report.Total
	checked, unknown, replies := 0, 0, 0
	for _, r := range report.Partitions {
		checked, unknown, replies = checked+r.Operations, unknown+r.Unknown, replies+r.Replies
	}
	fmt.Fprintf(out, "%s: %s %s: %s in %s, %d of unknown outcome\n",
		name, total.Verdict, total.Property, plural(checked, "operation"), plural(len(report.Partitions), "partition"), unknown)
	if replies == 0 && total.Verdict == verdict.Undecided {
		fmt.Fprintln(out, "  the history contains no reply that can be checked; record outcomes and return times")
	} else if total.Verdict == verdict.Undecided && !slices.ContainsFunc(report.Partitions, func(r check.Result) bool { return r.Verdict == verdict.Undecided }) {
		fmt.Fprintf(out, "  %s\n", total.Reason)
	}
	if err := printPartitions(out, name, report.Partitions); err != nil {
		return err
	}
	fmt.Fprintf(out, "  contract: %s\n", c.Describe())
	if len(line.AcceptedWith) > 0 {
		fmt.Fprintf(out, "  %s\n", contract.AllowanceHint(line.AcceptedWith))
	}
	if report.Evidence != nil {
		fmt.Fprintf(out, "  evidence: %s\n", report.Evidence)
	}
	if report.Account != nil {
		fmt.Fprintf(out, "  %s\n", report.Account)
	}
	if checker := check.DecidedBy(report.Partitions); checker != "" {
		fmt.Fprintf(out, "  checker: %s\n", checker)
	}
	if n := report.LateErasures; n != nil {
		fmt.Fprintf(out, "  late purges: %s erased by a purge that was acknowledged earlier\n", plural(*n, "acknowledged send"))
	}
	if report.Lost+report.Unseen > 0 {
		fmt.Fprintf(out, "  acknowledged sends that no poll returned: %d lost, %d unseen\n", report.Lost, report.Unseen)
	}
	if n := h.Len() - checked; n > 0 {
		fmt.Fprintf(out, "  left out: %s that had no effect, repeated a request or revealed nothing\n", plural(n, "operation"))
	}
	for _, reading := range line.Readings {
		fmt.Fprintf(out, "  read %s\n", reading)
	}
	for _, n := range report.NotJudged {
		fmt.Fprintf(out, "  not checked: %s\n", n)
	}
	printPointers(out, line)
	return nil
}

// printPointers names the entries of the manual that explain why a history does not pass.
func printPointers(out io.Writer, line *checkLine) {
	var see entries
	for _, r := range line.Partitions {
		see.addViolations(r.Violations)
		see.addReason(r.ReasonName)
	}
	see.addReason(line.ReasonName)
	see.add(line.AcceptedWith...)
	see.printLines(out, "  ")
}

// shownPartitions limits the failing partitions that the text describes, and likewise the undecided ones.
const shownPartitions = 3

// printPartitions prints the partitions of the named history that do not pass.
func printPartitions(out io.Writer, name string, all []check.Result) error {
	for _, kind := range []struct {
		verdict verdict.Verdict
		verb    string
	}{{verdict.Fail, "fail"}, {verdict.Undecided, "are undecided"}} {
		results := slices.DeleteFunc(slices.Clone(all), func(r check.Result) bool { return r.Verdict != kind.verdict })
		if len(results) > shownPartitions {
			fmt.Fprintf(out, "  %d of %d partitions %s; %d follow, and --json lists all\n", len(results), len(all), kind.verb, shownPartitions)
			results = distinctFirst(results)[:shownPartitions]
		}
		for _, r := range results {
			partition := cmp.Or(r.Name, fmt.Sprint(r.Partition))
			if r.Verdict == verdict.Undecided {
				fmt.Fprintf(out, "  partition %s: %s\n", partition, r.Reason)
			}
			for _, v := range r.Violations {
				decisive := v.Shown[len(v.Shown)-1]
				fmt.Fprintf(out, "  partition %s: %s:%d: %s\n    guarantee: %s\n", partition, cmp.Or(decisive.File, name), decisive.Line, v.Reason, v.Promise)
				if err := printShown(out, "    ", v.Shown); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// distinctFirst moves the first result with each class of violation to the front.
func distinctFirst(results []check.Result) []check.Result {
	var distinct, repeated []check.Result
	for _, r := range results {
		if slices.ContainsFunc(distinct, func(earlier check.Result) bool { return earlier.Class == r.Class }) {
			repeated = append(repeated, r)
		} else {
			distinct = append(distinct, r)
		}
	}
	return append(distinct, repeated...)
}

// pageFiles returns the name of the HTML report of each history. With several histories, each name
// gets the history's file name as a suffix, and also a number if it would not be unique.
func pageFiles(html string, histories [][]string) []string {
	if len(histories) == 1 {
		return []string{html}
	}
	var files []string
	ext := filepath.Ext(html)
	for _, paths := range histories {
		base := filepath.Base(paths[0])
		stem := strings.TrimSuffix(html, ext) + "-" + strings.TrimSuffix(base, filepath.Ext(base))
		file := stem + ext
		for n := 2; slices.Contains(files, file); n++ {
			file = fmt.Sprintf("%s-%d%s", stem, n, ext)
		}
		files = append(files, file)
	}
	return files
}

// checkPage builds the HTML report of a checked history.
func checkPage(h *contract.History, c *contract.Contract, found *contract.Report, replay string) report.Page {
	total := found.Total
	r := report.Checked(found.History, found.Partitions, report.Order)
	r.Name, r.Verdict, r.Reason, r.Replay = h.Path, total.Verdict.String(), total.Reason, replay
	page := report.Page{
		Title: "purgelab check: " + h.Path, Verdict: r.Verdict, Runs: []report.Run{r},
		Lead: fmt.Sprintf("%s in %s, checked against the contract %s.", plural(h.Len(), "operation"), plural(len(found.Partitions), "partition"), c.Describe()),
	}
	for _, p := range found.Partitions {
		name := "partition " + cmp.Or(p.Name, fmt.Sprint(p.Partition))
		row := report.Check{Layer: "history", Name: name, Verdict: p.Verdict.String(), Detail: cmp.Or(p.Reason, plural(p.Operations, "operation"))}
		if p.Evidence != nil {
			row.Detail += ": " + p.Evidence.String()
		}
		if p.Replies == 0 && p.Verdict == verdict.Pass {
			row.Verdict, row.Detail = report.Undecided, "no reply can be checked"
		}
		page.Checks = append(page.Checks, row)
	}
	page.Runs[0].Settings = report.Basis(found.Evidence, found.NotJudged)
	return page
}
