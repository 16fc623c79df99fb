package traces

import (
	"fmt"
	"slices"
)

// advance configures trace validation for the purge design named "advance", in which a purge moves
// the log's start offset forward, as Kafka's DeleteRecords does. Each replica's events are checked
// against Advance.tla. Replication works as in the design named "ordered", so the events of the
// whole group are checked against that design's OrderedGroup.tla.
var advance = design{
	name:  "advance",
	local: traceModule{level: Local, transfer: "Transfer", root: "TraceAdvance", spec: "Advance", log: localLogs, reason: advanceReason},
	group: traceModule{level: Group, transfer: "TransferGroup", root: "TraceAdvanceGroup", spec: "OrderedGroup",
		log: groupLogs, reason: groupReason},
	rules: append([]Rule{
		{Action: Commit, Needs: words("op term kind"), May: words("count key offset"), Kinds: effectKinds,
			Group: words("r op t k key o n g u ap st en"),
			Spec:  "OrderedGroup!Commit", Code: "impl/replica: apply"},
		materializeFailsRule,
		discardRule,
		{Action: Materialize, Needs: words("op kind"), May: words("offset count key"), Kinds: effectKinds,
			Local: words("op k key o n ap st en g"), Group: words("r op k key o n ap st en g"),
			Spec: "Advance!Materialize", Code: "impl/replica: materialize"},
		{Action: Checkpoint, Needs: words("op"),
			Local: words("op g ap st en"),
			Spec:  "Advance!Checkpoint", Code: "impl/storage/engine/tagged: checkpoint task"},
		{Action: Reclaim, Needs: words("offset"),
			Local: words("o g ap st en"),
			Spec:  "Advance!Reclaim", Code: "impl/storage/engine/tagged: Reclaim"},
		{Action: ProcessCrash,
			Local: words("f"), Group: words("r"),
			Spec: "Advance!ProcessCrash", Code: "impl/sim: down"},
		{Action: PowerLoss,
			Local: words("f o"), Group: words("r"),
			Spec: "Advance!PowerLoss", Code: "impl/sim: down"},
		{Action: Boot, Needs: words("kind front"), May: words("count offset key"), Kinds: words("none"),
			Local: words("n f o g ap st en"), Group: words("r g ap st en"),
			Spec: "Advance!Boot", Code: "impl/replica: Open"},
		{Action: Serve,
			Local: words("g ap st en"),
			Spec:  "Advance!Serve", Code: "impl/replica: checkServing"},
	}, slices.Concat(groupRules, replyRules, transferRules)...),
}

// advanceReason explains why TLC rejected a step of a trace, for the causes that are specific to the
// design in which a purge advances the log's start offset. It leaves other causes to localReason.
func advanceReason(s step, f specState) string {
	down := f.text("up") == "down"
	switch {
	case s.ended:
		return localReason(s, f)
	case s.Action == Boot && down && int64(s.Offset) != f.number("lowest"):
		return fmt.Sprintf("the boot reports a first segment at offset %d, but on disk it begins at %d", s.Offset, f.number("lowest"))
	case s.Action == Boot && down:
		return recoveryReason(s, f, int64(len(bookmarks(f, "disk"))))
	case s.Action == Reclaim && !down:
		end, start := f.number("batch", "base")+f.number("batch", "n"), f.number("ckpt", "start")
		switch {
		case int64(s.Offset) <= f.number("lowest"):
			return fmt.Sprintf("nothing is reclaimed: the first segment already begins at offset %d", f.number("lowest"))
		case end > start:
			return fmt.Sprintf("the reclaim removes offsets below %d, but the checkpointed start offset is %d", end, start)
		case int64(s.Applied) != f.number("now", "applied") || int64(s.Start) != f.number("now", "start") || int64(s.End) != f.number("now", "end"):
			return stateReason(s, f)
		}
		return fmt.Sprintf("the reclaim removes the batch of op %d, which is not known to be synced", f.number("batch", "op"))
	}
	return localReason(s, f)
}
