-------------------------------- MODULE Lazy --------------------------------
(* Values that TLC does not enumerate at once. *)
EXTENDS Naturals, Sequences

VARIABLES step, groups, led

vars == <<step, groups, led>>

(* Of all offsets, only 2 is purged, and the others are kept. *)
Purged == [[o \in Nat |-> FALSE] EXCEPT ![2] = TRUE]
Kept   == [[o \in Nat |-> TRUE] EXCEPT ![2] = FALSE]
Marked == [[o \in Nat |-> [r \in Nat |-> FALSE]] EXCEPT ![2][1] = TRUE]

Init      == step = 0 /\ groups = {} /\ led = {}
Finish    == step' = 1 /\ UNCHANGED <<groups, led>>
Stay      == UNCHANGED vars
GuardInit == Init \/ (Purged[2] /\ step = 1 /\ groups = {} /\ led = {})
Guard     == Purged[2] /\ Finish
DeepGuard == Marked[2][1] /\ Finish
Unpurged  == Purged[3] /\ Finish
HeadGuard == Head([[i \in UNION {1 .. 2} |-> 0] EXCEPT ![1] = 7]) = 7 /\ Finish
Derives   == \E f \in {[[i \in UNION {1 .. 2} |-> step] EXCEPT ![1] = 7]} :
                 [f EXCEPT ![2] = 8] = <<7, 8>> /\ [f EXCEPT ![2] = 9] = <<7, 9>> /\ Finish
Idles     == Init /\ [][Stay]_vars

NeverFinishes == step # 1
NeverEnabled  == ~ENABLED Guard
KeptOrEnds    == Kept[2] \/ <>(step = 1)

(* The initial states outnumber the buffers of TLC's queue, so it writes those in
   the middle to disk. The view enumerates groups, but not led. *)
ManyInit ==
    /\ step \in 1 .. 30000
    /\ groups = SUBSET {1, 2}
    /\ led = {g \in groups : 1 \in g}
ManyNext == step = 12000 /\ {2} \notin led /\ step' = 0 /\ UNCHANGED <<groups, led>>
ManyView == <<step, groups>>

NeverReturns == step # 0
=============================================================================
