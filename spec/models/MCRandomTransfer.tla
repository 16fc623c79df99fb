-------------------------- MODULE MCRandomTransfer --------------------------
(* Random behaviours of one replica that installs snapshots. Any step or fault of
   Ordered may interrupt a download. *)
EXTENDS MCTransfer, MCEveryOp, MCOrderedSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

RandomAsked      == EveryRequest(MaxOps)
RandomMayGrow(o) == ShortlistedOp(o) /\ Len(log) < MaxOps /\ Plausible(o, ghost_hist[Len(ghost_hist)])
RandomMayLag     == Len(log) - journal.held < MaxLag

(* TransferNext takes a checkpoint only of the last applied op. A real one may lag. *)
RandomNext == TransferNext \/ \E lag \in 1 .. 2 : Checkpoint(mem.applied - lag) /\ Beside

(* A cleanup in place is short, so a compaction would rarely fall within it. *)
RandomWeightOf(name) == IF name = "Compact" /\ Cleaning THEN 100 ELSE ShortlistWeightOf(name)

(* Steps that a sample must reach. manifest.json says which, and how often. *)
InstallOverMessages    == last'.a = "CommitInstall" /\ mem.end > mem.start
InstallOverOldMessages == InstallOverMessages /\ OpenedAtBoot(disk)' > mem.gen
CrashDuringDownload    == Crashes /\ stage # NoStage
CompactDuringCleanup   == last'.a = "Compact" /\ Cleaning

StepChecked == Checked(last)

RandomSpec == WeightedInit(TransferInit) /\ [][\E luck \in Luck : Weighted(luck, RandomNext, last, log)]_all
=============================================================================
