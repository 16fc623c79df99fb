package traces

import "slices"

// ordered configures trace validation for the purge design named "ordered", in which a purge is an
// op and offsets restart. Each replica's disk writes are checked against Ordered.tla. The events of
// the whole replica group are checked against OrderedGroup.tla.
var ordered = design{
	name:     "ordered",
	variants: []string{inPlace},
	local:    traceModule{level: Local, transfer: "Transfer", root: "TraceOrdered", spec: "Ordered", log: localLogs, reason: localReason, constants: orderedConstants},
	group:    traceModule{level: Group, transfer: "TransferGroup", root: "TraceOrderedGroup", spec: "OrderedGroup", log: groupLogs, reason: groupReason, constants: orderedConstants},
	rules: append([]Rule{
		{Action: Commit, Needs: words("op term kind"), May: words("count key offset"), Kinds: opKinds,
			Group: words("r op t k key o n g u ap st en"),
			Spec:  "OrderedGroup!Commit", Code: "impl/replica: apply"},
		materializeFailsRule,
		discardRule,
		{Action: Materialize, Needs: words("op kind"), May: words("offset count key"), Kinds: effectKinds,
			Local: words("op k key o n ap st en g"), Group: words("r op k key o n ap st en g"),
			Spec: "Ordered!Materialize", Code: "impl/replica: materialize"},
		{Action: PurgeBegin, Needs: words("op gen"),
			Local: words("op g ap st en"),
			Spec:  "Ordered!PurgeBegin", Code: "impl/storage/engine/tagged: purge task"},
		{Action: PurgeSwitch, Needs: words("op gen"),
			Local: words("op g ap st en"),
			Spec:  "Ordered!PurgeSwitch", Code: "impl/storage/engine/tagged: purge task"},
		{Action: PurgeComplete, Needs: words("op gen"), May: words("boundary"),
			Local: words("op g b ap st en"), Group: words("r op g ap st en"),
			Spec: "Ordered!PurgeComplete", Code: "impl/storage/engine/tagged: purge task"},
		{Action: PurgeDuplicate, Needs: words("op"), May: words("kind"), Kinds: []string{"", "other"},
			Local: words("op g q ap st en"), Group: words("r op g q ap st en"),
			Spec: "Ordered!PurgeDuplicate", Code: "impl/replica: applyPurge"},
		{Action: Checkpoint, Needs: words("op"),
			Local: words("op g ap st en"),
			Spec:  "Ordered!Checkpoint", Code: "impl/storage/engine/tagged: checkpoint task"},
		{Action: Reclaim, May: words("offset"),
			Local: words("g o ap st en"),
			Spec:  "Ordered!Reclaim", Code: "impl/storage/engine/tagged: Reclaim"},
		{Action: ProcessCrash,
			Local: words("f"), Group: words("r"),
			Spec: "Ordered!ProcessCrash", Code: "impl/sim: down"},
		{Action: PowerLoss,
			Local: words("f"), Group: words("r"),
			Spec: "Ordered!PowerLoss", Code: "impl/sim: down"},
		{Action: Boot, Needs: words("kind front"), May: words("op count key"), Kinds: bootKinds,
			Local: words("op k n f g ap st en"), Group: words("r g ap st en"),
			Spec: "Ordered!Boot", Code: "impl/replica: Open"},
		{Action: Serve,
			Local: words("g ap st en"),
			Spec:  "Ordered!Serve", Code: "impl/replica: checkServing"},
	}, slices.Concat(groupRules, replyRules, transferRules)...),
}

// inPlace is the variant of ordered that deletes the files of one directory, and resumes that at boot.
const inPlace = "in-place"

var orderedConstants = []constant{{"TraceInPlace", inPlace}}

// materializeFailsRule lists the fields of the trace event MaterializeFails, for all purge designs. A
// replica records that event when a disk error keeps it from applying an op. Its state does not change.
var materializeFailsRule = Rule{Action: MaterializeFails, Needs: words("op"), Group: words("r op g ap st en"), Code: "impl/replica: materialize"}

// groupRules lists the trace events about replication, such as BecomeLeader, and the fields that
// each must have. These events are validated against the specification of the whole replica group.
// The purge designs "ordered" and "advance" share the list.
var groupRules = []Rule{
	journalSyncRule,
	skipRule,
	{Action: Rejoin,
		Group: words("r g ap st en"),
		Spec:  "OrderedGroup!Rejoin", Code: "impl/replica: Open"},
	{Action: Shutdown,
		Local: words("g ap st en"), Group: words("r"),
		Code: "impl/replica: Stop"},
	{Action: ChangeMembers, Needs: words("op count"),
		Group: words("r op n g ap st en"),
		Code:  "impl/replica: membership.change"},
	{Action: Joined, Needs: words("op"),
		Group: words("r op g ap st en"),
		Code:  "impl/replica: membership.change"},
	{Action: NewIncarnation, Needs: words("op count key"), May: words("kind"), Kinds: []string{"", "forced"},
		Group: words("r op l n k u ai ag ao g ap st en"),
		Spec:  "OrderedGroup!NewIncarnation", Code: "impl/replica: lineage"},
	{Action: BecomeLeader, Needs: words("term"),
		Group: words("r t g ap st en"),
		Spec:  "OrderedGroup!BecomeLeader", Code: "impl/replica: followRole"},
	{Action: Answer, Needs: words("kind"), May: words("key offset count"),
		Local: words("k g ap st en"), Group: words("r k key o n g ap st en"),
		Spec: "OrderedGroup!Answer", Code: "impl/replica: served"},
}
