--------------------------- MODULE MCTransferGroup ---------------------------
(* Bounds for a group whose replicas exchange snapshots. *)
EXTENDS TransferGroupShows, MCTransferGroupDefects, TLC

CONSTANTS MaxOps, MaxIntent, MaxCrashes, MaxOffers, MaxInstalls, k1, c1, r1, r2, r3

MCOps == {AppendOp(c1, 1), CommitOp(k1, 1)}
AllOps == {AppendOp(c1, 1), AppendOp(NoSession, 1), CommitOp(k1, 1), AdvanceOp(-1)}

MCOpen == <<c1>>

MCReads == {[f |-> "poll", key |-> k1, strategy |-> "next", max |-> 3, reset |-> "earliest", auto |-> "no"]}

MCAsked == MCReads \cup {RequestOf(n, o) : n \in 1 .. MaxOps + 1, o \in AllOps \cup {PurgeOp(g) : g \in 1 .. MaxIntent}}

(* One op is proposed at a time; OrderedGroup covers the ops that an election
   drops. *)
MCMayPropose(o) == Len(log) = commit /\ Len(log) < MaxOps + Current.inc - 1
MCMayAsk(g)     == g <= MaxIntent
MCMayLead(r)    == FALSE
MCMayCrash(r)   == ghost_crashes < MaxCrashes
MCMayRejoin(r)  == rep[r].applied > 0
MCMayOffer(r)   == ghost_exports < MaxOffers
MCMayAccept(r)  == ghost_installs < MaxInstalls /\ \A q \in Replicas : pull[q] = NoPull
(* Other steps commute with the transfer of chunks, so they happen only before
   or after it. *)
MCMayStep       == {r \in Replicas : pull[r] # NoPull /\ pull[r].got < 2} = {}
MCMayBegin      == Current.inc < 2
Zero            == {0}
Volatile(o)     == FALSE

View == <<store, transfer, counts, ghost_hist, ghost_crashes>>
Symmetric == Permutations(Replicas)
=============================================================================
