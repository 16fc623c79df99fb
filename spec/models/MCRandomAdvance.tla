--------------------------- MODULE MCRandomAdvance --------------------------
(* Random behaviours of one replica, with crashes and power losses. *)
EXTENDS MCAdvance, MCEveryOp

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomMayGrow(o) == ShortlistedOp(o) /\ Len(log) < MaxOps

StepChecked == Checked(last)

RandomSpec == WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars
=============================================================================
