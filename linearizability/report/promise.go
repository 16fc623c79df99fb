package report

import (
	"cmp"
	"regexp"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/internal/property"
)

// promises maps the name of a property to one plain sentence that explains it in a report. It covers
// whatever TLC, scenarios and the history checker can report beyond property.Table.
var promises = map[string]string{
	"AtMostOnce":         "A request is not executed again, even if a purge has removed its first result.",
	"AutoCommitMonotone": "An auto-commit never moves a consumer's bookmark backwards.",
	"Bootable":           "A boot finds the directory of the last completed purge.",
	"EarliestIsStart":    "The earliest offset reported to a client is the start offset, even in an empty log.",
	"Exact":              "Reads and snapshots show exactly the state of the contract.",
	"InstallAtomic":      "A crash during a snapshot install leaves exactly the old state or exactly the new one.",
	"Linearizable":       "Every reply is the one that the contract gives at some instant between its call and its return.",
	"NoResurrectedFile":  "No message or bookmark from before the last purge is readable again.",
	"Passes":             "The replica of the proved module shows what each step of the test vectors allows.",
	"NeedsNoWaiver":      "The specification's replica recovers to a state that the test vectors allow without a waiver.",
	"SpaceReclaimed":     "Obsolete files are eventually deleted.",
	"TraceAccepted":      "Every step of every replica is one that the specification allows.",

	"RefinesAgreement":     "The replicas behave like one log whose committed prefix never changes.",
	"RefinesPartition":     "To clients, the replicas behave like one partition that follows the contract.",
	"RefinesPurge":         "Every step of the replica is one that the proved specification of a purge allows.",
	"RefinesPurgeInPlace":  "Every step of the replica is one that the proved specification of a purge in place allows.",
	"RefinesDeleteRecords": "Every step of the replica is one that the proved specification of a deletion allows.",
	"Safety":               "Every state satisfies the guarantees of the proved specification.",
	"Inv":                  "Every state satisfies the inductive invariant of the proved specification.",
	"AlwaysForward":        "No step undoes a completed purge or a checkpoint, or lowers a watermark.",
	"TypeOK":               "Every variable has a value of its type.",
	"TransferTypeOK":       "Every variable of a state transfer has a value of its type.",
	"PrimaryTypeOK":        "Every variable of the leader has a value of its type.",
	"CanCatchUp":           "A replica that is behind can take its next step.",
	"CanDownload":          "A download of a snapshot can take its next step.",
	"OfferIntact":          "A replica sends the messages of the snapshot that it has offered.",
	"MarkerInJournal":      "The journal keeps the op of a purge that has begun.",
	"OnePurgeAtATime":      "A leader proposes a purge only after it has applied its previous one.",
	"WritesHeld":           "A leader proposes no write until it has applied its purge.",
	"UpgradedAgree":        "After an upgrade, replicas of one generation have the same boundary and messages.",
	"NamesSteps":           "Every step of the model records which action it is.",
	"Deadlock":             "In every state of the model, some step is possible.",
	"Assumption":           "The model's constants satisfy the assumptions of its modules.",
	"Assertion":            "Every assertion in the specification holds.",

	"DeletionSucceeds":     "A deletion that the client keeps repeating succeeds in the end.",
	"NoDeletedAfterSweep":  "Once the sweep has nothing left to remove, a fetch returns no deleted record.",
	"NoDeletedFirstRecord": "The first record that a new consumer reads is not a deleted one.",
	"NoEndlessReset":       "A consumer does not alternate for ever between a refused fetch and its reset.",
	"NoErrorNoDeletion":    "A deletion that was answered with an error has not moved the start offset.",
	"NoLockCycle":          "Two transactions never wait for each other.",
	"OnlyOwnProducersWait": "A request makes only the producers of the partition that it has locked wait.",
	"NoLostRecord":         "Every acknowledged record from the highest acknowledged cutoff on can be fetched.",
	"NoRemovalUnderLock":   "No transaction holds the lock that producers need while it removes records.",
	"OffsetsAreWatermarks": "The earliest and the latest offset are the low and the high watermark.",
	"OnlyKeptOrStraddling": "After the sweep, only the kept batch and a batch that straddles the start hold deleted records.",
	"RemovalFreesRecords":  "A removal that succeeds frees the requested records, except for those that the clamp keeps.",

	"IntactLogIsWhole":        "A log that counts as intact holds every message that it retains.",
	"KeepsAcknowledged":       "A full replica keeps the ops that it has acknowledged.",
	"LeaderHasCommitted":      "No election drops a committed op.",
	"MajorityHasCommitted":    "Every majority can rebuild the committed ops, although full replicas skip some.",
	"RemovalOutlastsCut":      "No power loss keeps a discard and takes its removal out of the journal.",
	"PollsHaveResults":        "Only a poll that arrives after a discard can lack its result.",
	"RemovalIsApplied":        "A requested removal commits, and reaches each replica on whose disk the retained messages fit.",
	"TakesOpsWithoutMessages": "A replica helps to commit every op but an append.",
	"OnlyRemovedDiscarded":    "A replica discards only messages below a committed removal.",
	"RemovalFreesDisk":        "Once a committed removal leaves messages that fit, every replica catches up and frees the others.",

	"CommitsAgree":     "No two members commit different ops at the same number.",
	"MajorityCanElect": "A live majority can elect a leader without the other members.",
	"OneLeaderPerTerm": "No two members win the same term.",

	"MarkersExpire":    "In the end, the cleaner removes every tombstone and marker that precedes the open transactions.",
	"NoAbortedRead":    "No replica serves an aborted value as committed.",
	"NoHiddenCommit":   "No replica takes a committed value for an aborted one.",
	"NoLostKey":        "A key that is not deleted has its last committed value on every replica.",
	"NoResurrectedKey": "A deleted key has no value on any replica.",
	"NoStuckReader":    "Only a transaction that is open holds up a reader of committed records.",

	"AppendAfterReplySurvives": "An append that is sent after a purge's reply survives that purge.",
	"CommitsResume":            "Once the cleanup of a purge is complete, the replica can acknowledge its next op.",
	"EveryReplicaPurges":       "Once the restarts have ended, every replica has purged.",
	"GroupRecovers":            "Once the restarts have ended, every op commits and every replica serves.",
	"QuorumReturns":            "Once the restarts have ended, a majority serves, so that an op can commit.",
	"QuorumStores":             "A message commits only if a majority will store it.",
	"SameMessages":             "Replicas that have applied the same ops and purges show the same messages.",
}

// Promise states a property in one sentence.
func Promise(name string) string {
	return cmp.Or(knownPromise(name), "The property "+name+" must hold, as the specification defines it.")
}

// knownPromise is like Promise, but returns "" for a property that has no sentence.
func knownPromise(name string) string {
	plain := strings.TrimSuffix(name, "OfConsumer")
	return cmp.Or(property.Promise(plain), promises[plain])
}

// term is a glossary entry that the HTML report shows beside a violation. Its pattern detects whether
// the violation's description uses the term.
type term struct {
	Name, Meaning string
	pattern       *regexp.Regexp
}

var terms = []term{
	{"op", "an entry of the replicated log, numbered by its Raft index", regexp.MustCompile(`\bops?\b`)},
	{"generation", "counts the purges of a partition", regexp.MustCompile(`generation`)},
	{"boundary", "the last op that a purge discards", regexp.MustCompile(`boundary`)},
	{"floor", "the last op that a purge discards, as one replica chose it", regexp.MustCompile(`floor`)},
	{"bookmark", "a consumer's stored offset", regexp.MustCompile(`bookmark`)},
	{"intent", "a purge request, numbered by the generation that it starts", regexp.MustCompile(`intent`)},
	{"incarnation", "one life of a partition; a new one starts when a majority may have lost writes", regexp.MustCompile(`incarnation`)},
	{"i1:g2:5", "a position: incarnation 1, generation 2, offset 5", regexp.MustCompile(`\bi\d+:g\d+`)},
}

// termsOf returns the glossary entries for the terms that occur in the description of violation v.
// For a simulated run, it always adds the entries that explain purge intents and positions such as
// i1:g0:0.
func termsOf(v Violation, simulated bool) []term {
	const searched = 300 // bytes per text
	text := excerpt.Head(v.Promise, searched) + " " + excerpt.Head(v.Reason, searched)
	for _, s := range v.Shown {
		text += " " + excerpt.Head(s.Request, searched) + " " + excerpt.Head(s.Answer, searched)
	}
	if simulated {
		text += " intent i1:g0:0"
	}
	var out []term
	for _, t := range terms {
		if t.pattern.MatchString(text) {
			out = append(out, t)
		}
	}
	return out
}
