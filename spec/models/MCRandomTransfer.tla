-------------------------- MODULE MCRandomTransfer --------------------------
(* Random behaviours of one replica that installs snapshots. Any step or fault of
   Ordered may interrupt a download. *)
EXTENDS MCTransfer, MCEveryOp

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomAsked      == EveryRequest(MaxOps)
RandomMayGrow(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, ghost_hist[Len(ghost_hist)])
RandomMayLag     == Len(log) - journal.held < MaxLag

StepChecked == Checked(last)

RandomSpec == WeightedInit(TransferInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, log)]_all
=============================================================================
