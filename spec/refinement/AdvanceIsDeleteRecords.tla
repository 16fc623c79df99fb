----------------------- MODULE AdvanceIsDeleteRecords -----------------------
(* The refinement mapping from Advance to DeleteRecords, for one server, one
   partition and a topic that is never deleted. It does not cover bookmarks.

   The watermarks and batches are those of the replica whenever it has applied
   every committed op. In between, after a crash, they keep their values, so
   recovery must arrive at exactly the state that clients last saw. A segment
   counts as removed even if a power loss brings it back. *)
EXTENDS Advance

CONSTANT AllOffsets   \* a set that contains every offset of the model

VARIABLES
    shown,     \* the watermarks and batches
    written,   \* the batches that have ever been shown
    removed,   \* the ops whose segments have ever been removed
    phase      \* of the server's transaction: "unfenced", "idle", "waiting" or "locked"

Batch(e) == [id |-> 0, p |-> 0, base |-> e.base, end |-> e.base + e.n]

Showing ==
    [marks   |-> [start |-> mem.start, end |-> mem.end],
     batches |-> {Batch(disk.segs[i]) : i \in {j \in DOMAIN disk.segs : disk.segs[j].op \notin removed}}]

MappedInit ==
    /\ Init /\ written = {} /\ removed = {} /\ phase = "unfenced"
    /\ shown = [marks |-> [start |-> 0, end |-> 0], batches |-> {}]

(* Advance has no locks, so these steps are added before each of its own. *)
Prepare ==
    /\ phase # "locked"
    /\ phase' = CASE phase = "unfenced" -> "idle" [] phase = "idle" -> "waiting" [] OTHER -> "locked"
    /\ UNCHANGED <<vars, shown, written, removed>>

Step ==
    /\ phase = "locked" /\ Next
    /\ removed' = removed \cup disk'.gone
    /\ shown' = IF (Running /\ mem.applied = Len(log))' THEN Showing'
                ELSE [shown EXCEPT !.batches = @ \ {Batch(disk.segs[i]) : i \in
                         {j \in DOMAIN disk.segs : disk.segs[j].op \in removed'}}]
    /\ written' = written \cup shown'.batches
    /\ phase' = IF shown'.marks.start # shown.marks.start THEN "idle" ELSE phase

MappedSpec == MappedInit /\ [][Prepare \/ Step]_<<vars, shown, written, removed, phase>>

Abstract == INSTANCE DeleteRecords WITH
    Ids <- {0}, Parts <- {0}, Servers <- {1}, Offsets <- AllOffsets,
    topic    <- [id |-> 0, exists |-> TRUE],
    row      <- 0 :> [marks |-> shown.marks, owner |-> IF phase = "unfenced" THEN -1 ELSE 1],
    batches  <- shown.batches,
    cut      <- 0 :> shown.marks.start,
    lock     <- 0 :> IF phase = "locked" THEN 1 ELSE -1,
    wants    <- 1 :> IF phase = "waiting" THEN 0 ELSE -1,
    cache    <- 1 :> (0 :> shown.marks),
    bookmark <- 0 :> -1, doomed <- -1, seen <- {}

RefinesDeleteRecords == Abstract!Spec
=============================================================================
