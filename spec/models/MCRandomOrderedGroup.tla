------------------------ MODULE MCRandomOrderedGroup ------------------------
(* Random behaviours of a group, with elections, crashes, lost disks and new
   incarnations. *)
EXTENDS MCOrderedGroup, MCEveryOp, MCOrderedGroupSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash(r) == Shortlisted("faults", "crash") /\ MCMayCrash(r)

RandomAsked         == EveryRequest(MaxOps + 1)
RandomMayPropose(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, Current)
RandomMayBegin      == Shortlisted("faults", "incarnation") /\ commit > 2 /\ Len(log) < MaxOps

StepChecked == Checked(last)

RandomSpec == WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars
=============================================================================
