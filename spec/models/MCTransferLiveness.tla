-------------------------- MODULE MCTransferLiveness --------------------------
(* A lagging replica eventually catches up, although the log is compacted and
   the sender may stop or replace its snapshot. The replicas' steps are fair;
   client requests and compaction are not. Liveness checks allow neither
   symmetry nor a view. *)
EXTENDS TransferGroup, MCTransferGroupDefects

CONSTANTS MaxOps, MaxCrashes, k1, r1, r2

MCOps == {AppendOp(NoSession, 1)}
Nobody == <<>>

MCMayPropose(o) == Len(log) = commit /\ Len(log) < MaxOps
MCMayAsk(g)     == FALSE   \* a purge is an op like any other here
AskOnce(g)      == g = 1   \* but not in place, where it withdraws the sender's offer
MCMayLead(r)    == FALSE
MCMayCrash(r)   == r = r2 /\ ghost_crashes < MaxCrashes
MCMayAccept(r)  == r = r1
MCMayDrop(r)    == FALSE
MCMayLetGo(s)   == {r \in Replicas : pull[r].n = pin[s].n} = {}   \* an offer stays while a replica requests it
Forget(hist, n, o) == hist
ForgetLast(hist, n, o, before) == before
Uncounted(x)    == x

(* A chunk is requested until it arrives, and a replica that asks gets an offer. *)
Fair ==
    /\ WF_all(Applies)
    /\ WF_all(Boots)
    /\ WF_all(Agrees /\ last'.a = "Commit")
    /\ WF_all(OfferTransfer(r2, commit))
    /\ SF_all(StageManifest(r1, r2))
    /\ SF_all(StageChunk(r1, r2))
    /\ SF_all(CommitInstall(r1, pull[r1].n))
    /\ WF_all(DropTransfer(r1))

FairSpec == TransferSpec /\ Fair

(* After faults stop, the replica that was behind is up to date. *)
NoStuckReplica == <>[](rep[r1].applied = commit)

\* The words in which a counterexample reports these expressions.
\* TERM rep[r1].applied  the applied op of replica {r1}
\* REFERENCE commit      the last committed op
=============================================================================
