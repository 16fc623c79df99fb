-------------------------- MODULE MCResetRecordGroup --------------------------
(* Bounds for replicas of the design reset-record. *)
EXTENDS ResetRecordGroup, TLC

CONSTANTS MaxOps, MaxIntent, MaxTerms, MaxCrashes, Sizes, MaxSeqs, r1, r2, r3

MCMayPropose(k)   == Len(log) < MaxOps
MCMayAsk(g)       == g <= MaxIntent
MCMayLead(r)      == ghost_terms < MaxTerms
MCMayCrash(S)     == Cardinality(S) = 1 /\ ghost_down < MaxCrashes
MCMayLosePower(S) == Cardinality(S) \in Sizes /\ ghost_down < MaxCrashes
MCMayBegin        == ghost_seqs < MaxSeqs

(* A deletion is the second and last op of its log. *)
DeletionSecond(k) ==
    MCMayPropose(k) /\ IF k = "advance" THEN Len(log) = 1 ELSE OpsAbove(Blank, "advance", Len(log)) = <<>>

View == <<store, ghosts, LastStepExact>>
Symmetric == Permutations(Replicas)
=============================================================================
