------------------------ MODULE MCRandomTransferGroup -----------------------
(* Random behaviours of a group that exchanges snapshots, with compaction, elections,
   crashes, lost disks and new incarnations. *)
EXTENDS MCTransferGroup, MCEveryOp, MCOrderedGroupSituations

(* By chance alone, a replica rarely sleeps through both a purge and the next append. Purges
   therefore tend to follow an append. While a replica is outdated, it is the slow one, and the
   others tend to append first and to offer a snapshot then. *)
SlowIsOutdated ==
    Outdated # {} /\ TLCGet(SlowRegister) \notin {ToString(r) : r \in Outdated} =>
        TLCSet(SlowRegister, ToString(RandomElement(Outdated)))

Refilled == \E r \in Replicas : rep[r].segs # <<>> /\ rep[r].gen = Current.gen

RandomWeightOf(name) ==
    CASE name = "RequestPurge"  -> IF Refilled /\ Outdated = {} THEN 40 ELSE 4
      [] name = "Reconcile"     -> IF Current.gen < intent THEN 100 ELSE 20
      [] name = "PurgeComplete" /\ InPlace -> 3 * SlowCleanupWeightOf(name)
      [] Outdated = {}          -> ShortlistWeightOf(name)
      [] name = "append"        -> 200
      [] name = "OfferTransfer" -> IF Refilled THEN 400 ELSE 5
      [] name = "StageManifest" -> IF Refilled THEN 200 ELSE 20
      [] OTHER                  -> ShortlistWeightOf(name)

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps) /\ SlowIsOutdated

RandomMayCrash(r) == Shortlisted("faults", "crash") /\ MCMayCrash(r)

RandomAsked         == EveryRequest(MaxOps + 1)
RandomMayPropose(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, Current)
RandomMayBegin      == Shortlisted("faults", "incarnation") /\ commit > 2 /\ Len(log) < MaxOps

(* Steps that a sample must reach. manifest.json says which, and how often. *)
InstallOfMessages      == last'.a = "CommitInstall" /\ rep'[last'.r].segs # <<>>
InstallOfBookmark      == last'.a = "CommitInstall" /\ \E k \in Keys : rep'[last'.r].bm[k].o # -1
InstallOverOldMessages == InstallOfMessages /\ rep[last'.r].segs # <<>> /\ rep'[last'.r].gen > rep[last'.r].gen

StepChecked == Checked(last)

RandomSpec == WeightedInit(TransferInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, log)]_all
=============================================================================
