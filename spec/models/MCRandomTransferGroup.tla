------------------------ MODULE MCRandomTransferGroup -----------------------
(* Random behaviours of a group that exchanges snapshots, with compaction, elections,
   crashes, lost disks and new incarnations. *)
EXTENDS MCTransferGroup, MCEveryOp

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash(r) == Shortlisted("faults", "crash") /\ MCMayCrash(r)

RandomAsked         == EveryRequest(MaxOps + 1)
RandomMayPropose(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, Current)
RandomMayBegin      == Shortlisted("faults", "incarnation") /\ commit > 2 /\ Len(log) < MaxOps

StepChecked == Checked(last)

RandomSpec == WeightedInit(TransferInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, log)]_all
=============================================================================
