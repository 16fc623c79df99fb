------------------------- MODULE MCRandomResetRecord ------------------------
(* Random behaviours of one replica, with crashes, power losses, failed steps and
   fsyncs, held requests and re-creation. *)
EXTENDS MCResetRecord, MCEveryOp, MCResetRecordSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomMayFailSync   == Shortlisted("faults", "crash") /\ MCMayFailSync
RandomMayJournal(o) == ShortlistedOp(o) /\ Len(log) < MaxOps

(* Next takes a checkpoint only of the last applied op. A real one may lag. *)
RandomNext == Next \/ \E lag \in 1 .. 2 : Checkpoint(mem.applied - lag)

StepChecked == Checked(last)

RandomSpec == WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, RandomNext, last, log)]_vars
=============================================================================
