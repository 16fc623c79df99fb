--------------------------- MODULE MCRandomOrdered --------------------------
(* Random behaviours of one replica, with crashes, power losses and failed fsyncs. *)
EXTENDS MCOrderedLocal, MCEveryOp, MCOrderedSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomAsked      == EveryRequest(MaxOps)
RandomMayGrow(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, ghost_hist[Len(ghost_hist)])

StepChecked == Checked(last)

RandomSpec == WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars
=============================================================================
