--------------------------- MODULE MCRandomPrimary --------------------------
(* Random behaviours of a group under the primary's rules, with elections and crashes. *)
EXTENDS MCPrimary, MCEveryOp, MCOrderedGroupSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash(r) == Shortlisted("faults", "crash") /\ MCMayCrash(r)

RandomAsked         == EveryRequest(MaxOps)
RandomMayPropose(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, Current)

StepChecked == Checked(last)

RandomSpec == WeightedInit(PrimaryInit) /\ [][\E luck \in Luck : Weighted(luck, PrimaryNext, last, log)]_everything
=============================================================================
