--------------------------- MODULE MCPrimaryMutants ---------------------------
(* Wrong versions of operators of Primary and of OrderedGroup in place. A
   configuration substitutes one. *)
EXTENDS MCPrimary

(* OrderedGroup without the rules for the primary, and with new incarnations. *)
UnrestrictedSpec == PrimaryInit /\ [][Next /\ UNCHANGED roles]_everything

(* For ReadyToPurge: the primary proposes each intent as soon as it learns of it. *)
AlwaysReady(r) == TRUE

(* For ProposedAfterElection: a dropped proposal still counts as outstanding. *)
StillProposed == proposed

(* For CanCommit: consensus pauses until every replica has finished its cleanup. *)
AfterAllCleanups == primary # {} /\ HasQuorum /\ \A r \in Replicas : ~Cleaning(r)

(* For Arriving and Comes: repair brings r3 an empty op in place of a purge. *)
Repaired(r, o)   == IF r = r3 /\ o.k = "purge" THEN OtherOp ELSE o
ArrivingEmpty(r) == IF NextOf(r) <= commit THEN Repaired(r, log[NextOf(r)]) ELSE OtherOp
ComesEmpty(r, n, o) ==
    rep[r].up /\ ~Cleaning(r) /\ n = rep[r].applied + 1 /\ n <= commit /\ Repaired(r, log[n]) = o

(* For SavedSessions: the marker lacks the sessions. *)
SessionsInMemory(r) == rep[r].seen

(* Each of the next three removes one field of the begun marker. The checkpoint and
   the other fields are intact. *)

(* For Resumed: without the purge's op, the boot goes on from its checkpoint's. *)
WithoutBoundary(m, f) == [m EXCEPT !.p = f.applied]

(* For Resumed: without the generation, the boot keeps its checkpoint's. *)
WithoutGeneration(m, f) == [m EXCEPT !.g = f.gen]

(* For WrittenIn: without the incarnation, the boot takes any marker for its own. *)
WithoutIncarnation(m, i) == TRUE

(* For ProposedAfterElection: the winner waits for an op that nobody has proposed. *)
NextOpNumber == Len(log) + 1
===============================================================================
