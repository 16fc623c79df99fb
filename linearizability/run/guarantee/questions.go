package guarantee

import "purgelab/linearizability/run/faults"

// These are the purge designs, each with its settings, whose test results support the conclusions
// in docs/findings/rules.md.
var (
	theOrdered        = Subject{"ordered", "", "tagged", persisted, persisted, 0}
	theOrderedBare    = Subject{"ordered", "", "bare", persisted, persisted, 0}
	theOrderedAlone   = Subject{"ordered", "", "tagged", persisted, persisted, 1}
	theAdvance        = Subject{"advance", "", "tagged", persisted, persisted, 0}
	theAdvanceBare    = Subject{"advance", "", "bare", persisted, persisted, 0}
	theReset          = Subject{"reset-record", "", "tagged", persisted, persisted, 0}
	theResetBare      = Subject{"reset-record", "", "bare", persisted, persisted, 0}
	theTagged         = Subject{"reset-record", "tagged-bookmarks", "tagged", persisted, persisted, 0}
	theRetrySync      = Subject{"reset-record", "retry-sync", "tagged", persisted, persisted, 0}
	theResetAlone     = Subject{"reset-record", "", "tagged", persisted, persisted, 1}
	theVolatileAlone  = Subject{"reset-record", "", "tagged", replicated, replicated, 1}
	theKeepFloorAlone = Subject{"reset-record", "keep-floor", "tagged", replicated, replicated, 1}
)

var (
	noFaults = []faults.Class{faults.None}
	power    = []faults.Class{faults.PowerOne, faults.PowerMinority, faults.PowerMajority, faults.PowerAll}
	most     = []faults.Class{faults.PowerMajority, faults.PowerAll}
	allDown  = []faults.Class{faults.PowerAll}
	restarts = []faults.Class{faults.OneProcess, faults.LeaderChange, faults.Retry}
	topics   = []faults.Class{faults.Topic}
)

// purgeProperties state that a purge removes all old data and nothing else.
var purgeProperties = []string{"GenerationMonotone", "NoResurrectedMessage", "NoResurrectedBookmark", "NoFreshLoss", "NoHiddenFresh", "AckDurable", "AckedRemovalStays"}

// stays names the property that the policy replicated gives up.
var stays = []string{"AckedRemovalStays"}

// progress names the properties that fail when a consumer commits an offset from before a purge and
// then skips new messages. The conclusions about offsets that lack a generation cite them.
var progress = []string{"NoLateProgress", "NextContract"}

// Answers lists the questions about purge design that docs/findings/rules.md discusses, each with its
// answer. Every claim in an answer names the test results that support it. Rendering the guarantee
// matrix fails if those results contradict the claim.
var Answers = []Question{
	{"Must offsets restart at zero after a purge, or may numbering continue and only the start advance?", []Claim{
		{"Offsets may continue. When a purge only advances the start and writes are persisted, every property holds under every class of faults.",
			[]Ref{{Subject: theAdvance, Outcome: Holds}}},
		{"This also holds for clients that send bare offsets, because a purge never causes an offset to be reused.",
			[]Ref{{Subject: theAdvanceBare, Outcome: Holds}}},
		{"Offsets may restart if the purge is ordered in the log and clients send the generation with each offset.",
			[]Ref{{Subject: theOrdered, Outcome: Holds}}},
		{"With bare offsets a restart is unsafe even without faults: a consumer commits an offset that it read before the purge, and skips fresh messages.",
			[]Ref{{Subject: theOrderedBare, Classes: noFaults, Properties: progress, Outcome: Violated}}},
		{"The other design that restarts offsets has the same problem. Tagging stored bookmarks does not help, because the offset is already wrong when it arrives.",
			[]Ref{{Subject: theResetBare, Classes: noFaults, Properties: progress, Outcome: Violated},
				{Subject: Subject{"reset-record", "tagged-bookmarks", "bare", persisted, persisted, 0}, Classes: noFaults, Properties: progress, Outcome: Violated}}},
	}},
	{"Would one committed generation, shared by messages and bookmarks, give a clearer recovery contract?", []Claim{
		{"Yes, if the boundary is committed with it. All replicas then discard the same ops, and messages and bookmarks belong to one generation of an incarnation after every fault.",
			[]Ref{{Subject: theOrdered, Properties: []string{"BoundaryAgreement", "HistoryAgreement", "NoHiddenFresh", "NoResurrectedMessage", "NoResurrectedBookmark", "Linearizable"}, Outcome: Holds}}},
		{"A committed generation alone is not enough. If each replica uses the end of its own journal as the boundary, replicas diverge even without faults: some hide fresh messages and others keep purged ones.",
			[]Ref{{Subject: theReset, Classes: noFaults, Properties: []string{"BoundaryAgreement", "NoHiddenFresh", "NoResurrectedMessage", "OffsetUnique"}, Outcome: Violated}}},
		{"Tagging bookmarks with the generation does not prevent this.",
			[]Ref{{Subject: theTagged, Classes: noFaults, Properties: []string{"BoundaryAgreement", "NoHiddenFresh", "NoResurrectedMessage", "OffsetUnique"}, Outcome: Violated}}},
		{"Tags do ensure that an old bookmark, left by a cleanup or restored by a power loss, is never used in the next generation of an incarnation.",
			[]Ref{{Subject: theTagged, Properties: []string{"NoResurrectedBookmark"}, Outcome: Holds}}},
		{"Without tags, a replica that retries a failed fsync instead of rebooting brings old bookmarks back.",
			[]Ref{{Subject: theRetrySync, Properties: []string{"NoResurrectedBookmark"}, Outcome: Violated, Somewhere: true}}},
	}},
	{"What does a successful purge guarantee after restart or power loss, under each durability policy, per partition?", []Claim{
		{"ordered, both policies persisted: an applied purge stays applied, no purged data returns and no acknowledged operation is lost, whichever machines lose power.",
			[]Ref{{Subject: theOrdered, Classes: power, Properties: purgeProperties, Outcome: Holds, Lost: Nothing},
				{Subject: theOrderedAlone, Classes: allDown, Properties: purgeProperties, Outcome: Holds, Lost: Nothing}}},
		{"ordered, any policy: process crashes, leader changes and retried purges lose nothing.",
			[]Ref{{Subject: theOrdered, Classes: restarts, Outcome: Holds, Lost: Nothing},
				{Subject: theOrdered.under(policies[1]), Classes: restarts, Outcome: Holds, Lost: Nothing},
				{Subject: theOrdered.under(policies[2]), Classes: restarts, Outcome: Holds, Lost: Nothing},
				{Subject: theOrdered.under(policies[3]), Classes: restarts, Outcome: Holds, Lost: Nothing}}},
		{"ordered, both replicated: if a majority loses power before the others have rejoined, a new incarnation starts from one replica's log. Recent operations may be lost, including a purge. Messages, bookmarks and purges roll back together. A lost purge is executed again, but until then a poll may return the purged messages.",
			[]Ref{{Subject: theOrdered.under(policies[3]), Classes: most, Except: stays, Outcome: Holds, Lost: Some},
				{Subject: theOrdered.under(policies[3]), Classes: most, Properties: stays, Outcome: Violated}}},
		{"ordered, messages replicated: the purge takes the stricter policy and survives. Messages after the last persisted op may be lost, but no bookmark. A delete-records follows the messages' policy, so it may be undone.",
			[]Ref{{Subject: theOrdered.under(policies[1]), Classes: most, Except: stays, Outcome: Holds, Lost: Some},
				{Subject: theOrdered.under(policies[1]), Classes: most, Properties: stays, Outcome: Violated, PurgeUndone: Nothing}}},
		{"ordered, bookmarks replicated: every removal and all messages survive. Recent bookmark changes may be lost.",
			[]Ref{{Subject: theOrdered.under(policies[2]), Classes: most, Outcome: Holds, Lost: Some}}},
		{"A single replica that acknowledges before fsync starts a new incarnation by the same rules.",
			[]Ref{{Subject: theOrderedAlone.under(policies[3]), Classes: allDown, Except: stays, Outcome: Holds, Lost: Some},
				{Subject: theOrderedAlone.under(policies[3]), Classes: allDown, Properties: stays, Outcome: Violated}}},
		{"advance, either policy persisted: the purge survives, as in ordered. With replicated messages, a delete-records may be undone.",
			[]Ref{{Subject: theAdvance, Classes: power, Outcome: Holds, Lost: Nothing},
				{Subject: theAdvance.under(policies[2]), Classes: most, Outcome: Holds},
				{Subject: theAdvance.under(policies[1]), Classes: most, Except: stays, Outcome: Holds, Lost: Some},
				{Subject: theAdvance.under(policies[1]), Classes: most, Properties: stays, Outcome: Violated, PurgeUndone: Nothing}}},
		{"advance, both replicated: an acknowledged purge may be undone. Unlike in ordered, nothing executes it again, so its messages stay readable.",
			[]Ref{{Subject: theAdvance.under(policies[3]), Classes: most, Except: stays, Outcome: Holds, Lost: Some},
				{Subject: theAdvance.under(policies[3]), Classes: most, Properties: stays, Outcome: Violated, PurgeUndone: Some}}},
		{"reset-record, both persisted: each replica recovers its own purge correctly, but the next leader may have removed fewer or more messages.",
			[]Ref{{Subject: theReset, Properties: []string{"CompletionLast", "RetryIdempotent", "NoErrorNoAdvance"}, Outcome: Holds},
				{Subject: theReset, Classes: power, Properties: []string{"AckedRemovalStays", "NoResurrectedMessage", "NoHiddenFresh"}, Outcome: Violated}}},
		{"With a single replica, the same design satisfies every property.",
			[]Ref{{Subject: theResetAlone, Outcome: Holds}}},
		{"reset-record, both replicated: op numbers restart when all machines lose power. A floor that is kept then hides new messages, even on a single replica. Dropping the floor prevents this.",
			[]Ref{{Subject: theKeepFloorAlone, Classes: allDown, Properties: []string{"NoHiddenFresh"}, Outcome: Violated},
				{Subject: theVolatileAlone, Classes: allDown, Outcome: Holds}}},
		{"reset-record, mixed policies: messages and bookmarks share a journal that a power loss discards, so persisted data is lost too.",
			[]Ref{{Subject: Subject{"reset-record", "", "tagged", persisted, replicated, 1}, Classes: allDown, Properties: []string{"AckDurable"}, Outcome: Violated},
				{Subject: Subject{"reset-record", "", "tagged", replicated, persisted, 1}, Classes: allDown, Properties: []string{"AckDurable"}, Outcome: Violated}}},
		{"A topic purge is one independent purge per partition. In ordered, a crash can leave some partitions purged and others not; the rest are purged after recovery, under every policy.",
			[]Ref{{Subject: theOrdered, Classes: topics, Outcome: Holds, Lost: Nothing},
				{Subject: theOrdered.under(policies[1]), Classes: topics, Outcome: Holds},
				{Subject: theOrdered.under(policies[2]), Classes: topics, Outcome: Holds},
				{Subject: theOrdered.under(policies[3]), Classes: topics, Outcome: Holds}}},
		{"In reset-record, such a crash can also move a partition's start or generation backwards, and consumers can skip messages.",
			[]Ref{{Subject: theReset, Classes: topics, Properties: []string{"StartMonotone", "NextContract", "GenerationMonotone"}, Outcome: Violated}}},
	}},
}
