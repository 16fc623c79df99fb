-------------------------- MODULE MatrixOrderedGroup --------------------------
(* A group of `ordered` or `advance` replicas under one class of faults. One
   consumer reads, and stores its progress at any later time: with its
   generation or, if Untagged, as a bare offset. MatrixOrderedLocal explains the
   classes that need no action. A simultaneous power loss is several in a row,
   with no boot in between. One of three replicas is a minority. *)
EXTENDS MCOrderedGroup

CONSTANTS
    Faults,  \* the names of the enabled faults; "Retry": a request arrives twice
    Untagged, \* clients send bare offsets
    Kinds    \* ops that clients propose: "append", "request" (numbered), "store",
             \* "commit", "advance"

(* A store of offset 0, which the consumer read in generation e. *)
Progress(e) == [k |-> "store", key |-> k1, g |-> IF Untagged THEN -1 ELSE e, o |-> 0, readIn |-> e]

MatrixOps ==
    (IF "append" \in Kinds THEN {AppendOp(NoSession, 1)} ELSE {})
    \cup (IF "request" \in Kinds THEN {AppendOp(c1, 1)} ELSE {})
    \cup (IF "store" \in Kinds THEN {Progress(e) : e \in 0 .. MaxIntent} ELSE {})
    \cup (IF "commit" \in Kinds THEN {CommitOp(k1, 1)} ELSE {})
    \cup (IF "advance" \in Kinds THEN {AdvanceOp(-1)} ELSE {})

MatrixAsked ==
    MCReads \cup {RequestOf(n, o) : n \in 1 .. MaxOps, o \in MatrixOps \cup {PurgeOp(g) : g \in 1 .. MaxIntent}}

InLog(o) == \E n \in DOMAIN log : log[n] = o

(* Generation e had a message at offset 0. *)
WasRead(e) == \E n \in DOMAIN ghost_hist : ghost_hist[n].gen = e /\ End(ghost_hist[n]) > 0

Down == {r \in Replicas : ~rep[r].up}

May(fault) ==
    /\ fault \in Faults
    /\ ghost_crashes < MaxCrashes
    /\ Cardinality(Down) = ghost_crashes

MatrixMayPropose(o) ==
    /\ Len(log) < MaxOps
    /\ o.k = "store" => WasRead(o.readIn)
    /\ o.k = "purge" \/ (o.k = "append" /\ o.id # NoSession) => "Retry" \in Faults \/ ~InLog(o)
MatrixMayLead(r)      == "BecomeLeader" \in Faults
MatrixMayCrash(r)     == May("ProcessCrash")
MatrixMayLosePower(r) == May("PowerLoss")

-----------------------------------------------------------------------------
Stored(r, k) == rep[r].bm[k].o # -1 /\ log[rep[r].bm[k].op].k = "store"

(* An offset that was read in one generation is never committed in another. *)
NoLateProgressOfConsumer ==
    /\ NoLateProgress
    /\ \A r \in Replicas, k \in Keys : rep[r].up /\ Stored(r, k) => log[rep[r].bm[k].op].readIn = rep[r].gen

(* A poll skips only messages that the consumer has committed in this
   generation. *)
NextContractOfConsumer ==
    /\ NextContract
    /\ \A r \in Replicas, k \in Keys :
        rep[r].up /\ Stored(r, k) =>
            \E n \in rep[r].boundary + 1 .. rep[r].bm[k].op :
                \/ log[n].k = "store" /\ log[n].readIn = rep[r].gen
                \/ log[n].k = "commit"

(* Within a generation, the start and end offsets of the committed log never
   fall. *)
StartMonotone  == P!StartMonotone
LatestMonotone == P!LatestMonotone
=============================================================================
