--------------------------- MODULE MCAdvanceDefects ---------------------------
(* The defects of Advance. MCDefects describes how they are switched on. *)
EXTENDS Advance, MCDefects

CONSTANTS
    StartNotStored,
    WholeBatchDeleted

(* DEFECT StartNotStored: the checkpoint omits the start offset. *)
ASSUME IsSwitch(StartNotStored, "StartNotStored")
StartNotStored_CheckpointAt(n, m) == [applied |-> n, start |-> 0, end |-> m.end]

(* DEFECT WholeBatchDeleted: the batch that straddles the cutoff is deleted
   whole. *)
ASSUME IsSwitch(WholeBatchDeleted, "WholeBatchDeleted")
WholeBatchDeleted_Effect(m, o) ==
    LET e == EffectOf(m, o)
        segs == {disk.segs[i] : i \in DOMAIN disk.segs}
        around == {s \in segs : s.base < e.o /\ e.o < s.base + s.n}
    IN IF e.k = "advance" /\ around # {}
       THEN LET s == CHOOSE x \in around : TRUE IN [e EXCEPT !.o = s.base + s.n]
       ELSE e
=============================================================================
