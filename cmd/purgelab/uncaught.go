package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/impl/defect"
	"purgelab/impl/sim"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// warnUncaught explains a pass with a defect switched on, and prints a command that shows the defect.
func warnUncaught(cmd *cobra.Command, s *run.Settings, v verdict.Verdict, e *sim.Effects) {
	if s.Defect == "" || v != verdict.Pass {
		return
	}
	name := defect.CurrentName(s.Defect)
	example := defectExample(name)
	// The variant in-place shares its storage engine, and so some defects, with reset-record.
	mayBeFlat := s.Design == "reset-record" || s.Variant != "" || s.Vary && s.Design != "advance"
	reason := "this design, these settings and these seeds never reached it, or it did no harm there"
	switch {
	case strings.Contains(example, "--design reset-record") && !mayBeFlat:
		reason = "it belongs to the design reset-record, which did not run"
	case strings.Contains(example, "--compact-ops") && e.Moves.Compacted == 0:
		reason = "it needs a state transfer or a compacted journal, and no journal was compacted"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: defect %s was not caught: %s\n", name, reason)
	fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: this command shows it: purgelab %s\n", example)
}

// defectExample returns the arguments of a run that fails with the defect, or else of its scenario.
func defectExample(name string) string {
	args := defectExamples[name]
	if strings.HasPrefix(args, "scenario ") {
		return args + " --defect --steps"
	}
	return args + " --defect " + name
}

// defectExamples holds what "purgelab teeth NAME" finds for each defect, without the flag --defect.
var defectExamples = map[string]string{
	"ack-before-sync":                      "run --seed 3 --faults power",
	"advanced-on-failure":                  "run --seed 11 --replicas 1 --design reset-record --faults storage",
	"apply-past-purge":                     "run --seed 1 --faults power",
	"bookmark-generation-ignored":          "run --seed 6 --faults power",
	"bookmark-no-dirsync":                  "run --seed 35 --replicas 1 --design reset-record --faults all",
	"bookmark-unbounded":                   "run --seed 1 --faults network",
	"bookmarks-survive-recreation":         "run --seed 1 --faults network --recreate 4",
	"boundary-kept-across-incarnations":    "run --seed 4 --messages replicated --bookmarks replicated --faults power-all",
	"boundary-not-rebased":                 "run --seed 2 --faults all --compact-ops 4",
	"checkpoint-before-sync":               "run --seed 1 --faults power",
	"checksum-ignored":                     "run --seed 16 --faults storage",
	"commit-clamped":                       "run --seed 1 --replicas 5 --messages replicated --bookmarks replicated --faults power-minority",
	"commit-during-cleanup":                "run --seed 1 --replicas 1 --design reset-record --faults all",
	"compact-past-checkpoint":              "run --seed 8 --faults power --compact-ops 60",
	"complete-before-cleanup":              "run --seed 1 --replicas 1 --design reset-record --faults all",
	"complete-early":                       "run --seed 1 --faults power",
	"completion-failure-ignored":           "run --seed 11 --replicas 1 --design reset-record --faults cleanup",
	"concurrent-purge-proposals":           "run --seed 1 --faults network",
	"damaged-record-absent":                "run --seed 4 --replicas 1 --design reset-record --faults damaged-record",
	"delete-moves-bookmarks":               "run --seed 1 --design advance --faults network",
	"deleted-messages-transferred":         "run --seed 8 --design advance --faults all --compact-ops 4",
	"deletion-not-replayed":                "run --seed 1 --design advance --faults all",
	"dirsync-failure-ignored":              "run --seed 5 --replicas 1 --design reset-record --faults cleanup",
	"duplicate-purge-wipes":                "run --seed 53 --faults power",
	"earliest-from-records":                "run --seed 4 --design advance --faults network",
	"empty-leader-overwrites":              "scenario tlc-empty-leader-overwrites",
	"end-from-records":                     "run --seed 1 --design advance --faults network",
	"floor-kept-across-incarnations":       "run --seed 1 --replicas 1 --design reset-record --faults network --recreate 4",
	"floor-kept-across-sequences":          "run --seed 1 --replicas 1 --design reset-record --messages replicated --bookmarks replicated --faults power-all",
	"floor-not-kept":                       "run --seed 3 --replicas 1 --design reset-record --faults all",
	"future-bookmarks":                     "run --seed 1 --faults process",
	"held-dropped":                         "run --seed 1 --replicas 1 --design reset-record --faults all",
	"held-reordered":                       "run --seed 1 --replicas 1 --design reset-record --faults all",
	"incarnation-ignored":                  "run --seed 1 --faults network --recreate 4",
	"incarnation-without-majority":         "scenario tlc-few-shown",
	"install-before-sync":                  "run --seed 42 --faults power --compact-ops 4",
	"intent-forgotten":                     "run --seed 9 --faults network --purge-ack accepted",
	"intent-repeated":                      "run --seed 1 --faults network",
	"join-not-retried":                     "run --seed 1 --faults memory",
	"journal-roll-no-dirsync":              "run --seed 3 --faults power",
	"journaled-ops-dropped":                "scenario tlc-journaled-ops-dropped",
	"local-boundary":                       "run --seed 1 --faults power",
	"lost-disk-unnoticed":                  "run --seed 4 --faults memory",
	"marker-no-dirsync":                    "run --seed 1 --faults power",
	"metadata-disk-loss-unnoticed":         "run --seed 15 --faults memory",
	"no-first-entry":                       "scenario tlc-no-first-entry",
	"offset-at-proposal":                   "run --seed 1 --faults network",
	"old-generation-bookmarks-transferred": "run --seed 1 --faults all --compact-ops 4",
	"old-term-ack-before-sync":             "run --seed 589 --faults all",
	"older-generation-installed":           "run --seed 15 --design reset-record --faults all --compact-ops 4",
	"older-offer-accepted":                 "run --seed 39 --design advance --faults all --compact-ops 4",
	"partition-failure-fails-topic":        "run --seed 2 --partitions 3 --faults network --purge-ack accepted --recreate 4",
	"poll-below-start-accepted":            "run --seed 1 --design advance --faults network",
	"purge-directory-recreated":            "scenario s34-failed-metadata-comes-back",
	"purge-not-reproposed":                 "run --seed 1 --faults network --purge-ack accepted",
	"purge-races-install":                  "run --seed 17 --faults process --compact-ops 4",
	"reclaim-not-resumed":                  "scenario s08-old-generations-pile-up",
	"recovered-not-synced":                 "scenario s15-recovery-trusts-what-was-never-synced",
	"repeat-executed":                      "run --seed 2 --faults network",
	"replay-below-boundary":                "run --seed 1 --faults power",
	"retry-resets-again":                   "run --seed 29 --replicas 1 --design reset-record --faults all",
	"reversed-range":                       "run --seed 1 --design advance --faults network",
	"sessions-lost-at-purge":               "run --seed 1 --faults network",
	"sessions-not-transferred":             "run --seed 1 --faults all --compact-ops 4",
	"staged-rename-without-sync":           "scenario s32-renamed-and-not-synced",
	"stale-auto-commit":                    "run --seed 2 --faults network",
	"stale-candidate-elected":              "scenario tlc-anyone-leads",
	"stale-read":                           "run --seed 1 --faults all",
	"start-not-replayed":                   "run --seed 1 --design advance --faults all",
	"start-not-stored":                     "run --seed 1 --design advance --faults network",
	"suspect-acks":                         "run --seed 1 --replicas 5 --messages replicated --bookmarks replicated --faults power-minority",
	"suspect-logs-ignored":                 "run --seed 1 --messages replicated --bookmarks replicated --faults power-all",
	"suspect-votes":                        "run --seed 1 --replicas 5 --messages replicated --bookmarks replicated --faults power-minority",
	"sync-retried":                         "run --seed 7 --replicas 1 --faults sync-error",
	"two-incarnations":                     "run --seed 5 --messages replicated --bookmarks replicated --faults power-all",
	"uncommitted-tail-committed":           "scenario tlc-agreed-to-the-end",
	"unlink-failure-ignored":               "run --seed 3 --replicas 1 --design reset-record --faults cleanup",
	"vote-before-sync":                     "run --seed 2 --faults power",
	"whole-batch-deleted":                  "run --seed 2 --design advance --faults network",
	"withdrawn-snapshot-fetched":           "run --seed 3 --faults all --compact-ops 4",
}
