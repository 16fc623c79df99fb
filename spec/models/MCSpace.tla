------------------------------- MODULE MCSpace -------------------------------
(* Wrong rules for a full disk, each of which a configuration puts in the place
   of one operator of Space. *)
EXTENDS Space

(* The replica learns of a removal only by applying it, so it must first store
   the messages that the removal deletes. *)
CutOfAppliedOps == Start(mem.applied)

(* The replica keeps its old messages until a snapshot has replaced them. *)
Never == FALSE

(* The replica acts on a removal in its journal before that op is committed. *)
CutOfAllOps == Start(last)

(* The replica refuses every poll until it has applied the removal. *)
NoPollInADiscard(n) == (IsAppend(n) => Free > 0) /\ (IsPoll(n) => Serving)

(* It discards without evaluating the polls in its journal. *)
NoPolls(cut) == {}

(* To make room for an append, it also empties its journal. *)
EmptyJournal ==
    /\ Stalled /\ CutInJournal > mem.cut
    /\ mem' = [mem EXCEPT !.cut = CutInJournal] /\ ckpt' = mem'
    /\ segments' = {x \in segments : x >= CutInJournal}
    /\ journal' = {} /\ last' = mem.applied /\ synced' = last'
    /\ UNCHANGED <<leader, gap, snapshot, world>>

(* It discards without an fsync of the ops that it has not applied. *)
SyncedForCheckpoint == Max({synced, mem.applied})

(* An install drops the ops after the snapshot. *)
SnapshotsOp == snapshot

(* The replica serves, or its log counts as intact, whatever it has discarded. *)
Always == TRUE
==============================================================================
