--------------------------- MODULE MCRandomAdvance --------------------------
(* Random behaviours of one replica, with crashes and power losses. *)
EXTENDS MCAdvance, MCEveryOp

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomMayGrow(o) == ShortlistedOp(o) /\ Len(log) < MaxOps

(* Next takes a checkpoint only of the last applied op. A real one may lag. *)
RandomNext == Next \/ \E lag \in 1 .. 2 : Checkpoint(mem.applied - lag)

(* Steps that a sample must reach. manifest.json says which, and how often. *)
BootAfterDeletion         == last'.a = "Boot" /\ mem'.start > 0
BootWithOvertakenBookmark == last'.a = "Boot" /\ \E k \in Keys : mem'.bm[k].o # -1 /\ mem'.bm[k].o + 1 < mem'.start

StepChecked == Checked(last)

RandomSpec == WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, RandomNext, last, log)]_vars
=============================================================================
