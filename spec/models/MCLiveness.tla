------------------------------ MODULE MCLiveness ------------------------------
(* Liveness of purges in OrderedGroup. The bounds leave room in the log for each
   purge, and one replica stays up. That replica's steps and proposals are fair,
   and so is a commit that is possible again and again. Liveness checks allow
   neither symmetry nor a view. *)
EXTENDS OrderedGroup, MCOrderedGroupDefects

CONSTANTS MaxOps, MaxIntent, MaxCrashes, k1, r1, r2

MCOps == {AppendOp(NoSession, 1)}
Nobody == <<>>

(* Clients leave room for one purge more than there are intents. *)
MCMayPropose(o) == IF o.k = "purge" THEN Len(log) < MaxOps ELSE Len(log) < MaxOps - MaxIntent
MCMayAsk(g)     == g <= MaxIntent
MCMayCrash(r)   == r # r1 /\ ghost_crashes < MaxCrashes
Forget(hist, n, o) == hist
ForgetLast(hist, n, o, before) == before

Fair ==
    /\ WF_store(\E r \in Replicas : Reconcile(r, intent))
    /\ SF_store(Commit(commit + 1, log[commit + 1]))
    /\ WF_store(Materialize(r1, NextOf(r1), Arriving(r1)))
    /\ WF_store(PurgeComplete(r1, NextOf(r1), PurgeAt(r1)))
    /\ WF_store(PurgeDuplicate(r1, NextOf(r1), PurgeAt(r1)))

FairSpec == Spec /\ Fair

(* Every replica that stays up eventually settles each committed intent. *)
PurgeEventuallyApplied ==
    \A g \in 1 .. MaxIntent : (intent >= g) ~> (rep[r1].gen >= g)

\* The words in which a counterexample reports these expressions.
\* TERM rep[r1].gen  the generation of replica {r1}
\* REFERENCE g       a requested purge
=============================================================================
