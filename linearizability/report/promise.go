package report

import (
	"regexp"
	"strings"
)

// promises maps the name of each checked property to one plain sentence that explains it in a
// report. It covers the properties of docs/guarantees.md, and whatever else TLC can report.
var promises = map[string]string{
	"AckDurable":             "An acknowledged write survives every fault that its durability policy covers.",
	"AtMostOnce":             "A request is not executed again, even if a purge has removed its first result.",
	"AutoCommitMonotone":     "An auto-commit never moves a consumer's bookmark backwards.",
	"BookmarkBound":          "A bookmark never points at or beyond the end of the log.",
	"BoundaryAgreement":      "A purge has one place in the log, and every replica cuts the log there.",
	"BoundaryScope":          "A purge discards only the ops that precede it in its own log.",
	"CommittedOnlyDurable":   "A bookmark on disk holds only a value that was committed.",
	"CommittedPrefixSafe":    "A committed op is never dropped or replaced within an incarnation.",
	"Bootable":               "A boot finds the directory of the last completed purge.",
	"CompletionLast":         "A purge is recorded as complete only after its effects are durable.",
	"EarliestIsStart":        "The earliest offset reported to a client is the start offset, even in an empty log.",
	"Exact":                  "Reads and snapshots show exactly the state of the contract.",
	"GenerationMonotone":     "A completed purge is never undone: the generation does not decrease.",
	"HeldCommits":            "Bookmark changes that wait for a purge are executed afterwards, once and in order.",
	"HistoryAgreement":       "A serving replica's messages, bookmarks and purge record belong to the same generation of the agreed log.",
	"IncarnationIsolation":   "Data of one incarnation of a partition has no effect in another.",
	"InstallAtomic":          "A crash during a snapshot install leaves exactly the old state or exactly the new one.",
	"LatestMonotone":         "The end offset never decreases between purges.",
	"Linearizable":           "Every reply is the one that the contract gives at some instant between its call and its return.",
	"NextContract":           "A consumer skips only messages that it has committed.",
	"NoErrorNoAdvance":       "A purge step that fails does not advance the generation.",
	"NoFreshLoss":            "A purge never removes a message that was appended after it, even when it is retried or recovered.",
	"NoHiddenFresh":          "A write that is committed after a purge is visible on every replica that applies it.",
	"NoLateProgress":         "An offset that a consumer read before a purge is never committed after it.",
	"NoPhantomEmpty":         "A lagging replica never passes off its stale or empty log as the current one.",
	"NoResurrectedBookmark":  "A purged bookmark never returns.",
	"NoResurrectedFile":      "No message or bookmark from before the last purge is readable again.",
	"NoResurrectedMessage":   "A purged message never returns.",
	"NoRewindInstall":        "Installing a snapshot lowers the end offset only if the snapshot contains a purge.",
	"NoStuckReplica":         "After the faults stop, every replica catches up.",
	"OfferFreshness":         "A replica installs only a snapshot that is newer than its own state.",
	"OffsetUnique":           "Within a generation, an offset never names two different messages.",
	"Passes":                 "The replica of the proved module shows what each step of the test vectors allows.",
	"OnePurgeOutstanding":    "A leader proposes each purge once per term.",
	"PurgedNeverTravels":     "State transfer never sends purged or deleted messages.",
	"PurgeEventuallyApplied": "Every accepted purge is carried out on every replica that stays up.",
	"RetryIdempotent":        "Delivering a purge a second time changes nothing.",
	"SessionOnce":            "A request executes at most once, and its retries get the first reply.",
	"SiblingsIndependent":    "A topic purge that fails for one partition still purges the others.",
	"SpaceReclaimed":         "Obsolete files are eventually deleted.",
	"StartMonotone":          "The start offset never decreases between purges.",
	"TraceAccepted":          "Every step of every replica is one that the specification allows.",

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
}

// Promise states a property in one sentence.
func Promise(property string) string {
	if p, ok := promises[strings.TrimSuffix(property, "OfConsumer")]; ok {
		return p
	}
	return "The property " + property + " holds, as the specification defines it."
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
	text := shorten(v.Promise, searched) + " " + shorten(v.Reason, searched)
	for _, s := range v.Shown {
		text += " " + shorten(s.Request, searched) + " " + shorten(s.Answer, searched)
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
