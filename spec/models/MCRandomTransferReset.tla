------------------------ MODULE MCRandomTransferReset -----------------------
(* Random behaviours of one replica that installs snapshots. Any step or fault of
   ResetRecord may interrupt a download. *)
EXTENDS MCTransferReset, MCEveryOp, MCResetRecordSituations

RandomOps               == OpsByKind(Ops)
RandomBeforeStep(label) == DrawShortlist(RandomOps)

RandomMayCrash == Shortlisted("faults", "crash") /\ MCMayCrash

(* The replica journals committed ops, or else an append that may never commit. *)
RandomMayJournal(o) ==
    IF Len(log) < Len(common) THEN o = common[Len(log) + 1] ELSE Len(log) = Len(common) /\ o = AppendOp(NoSession, 1)

RandomMayLag == Len(common) < MaxOps /\ Len(common) - Len(log) < MaxLag

(* A peer offers the last op or the one before. Its floor may lie above that op. *)
RandomOffers ==
    LET ns == {Len(common) - 1, Len(common)}
    IN [n : ns, g : {0}, floor : {0}]
       \cup [n : ns, g : Generations \cap {ghost_reset.g, ghost_reset.g + 1}, floor : {Len(common) \div 3, Len(common)}]

(* The fault that a variant handles differently is more frequent. *)
RandomWeightOf(name) ==
    ShortlistWeightOf(name) * IF (KeepFloor /\ name = "BeginSequence") \/ (RetrySync /\ name = "SyncFails") THEN 15 ELSE 1

(* Steps that a sample must reach. manifest.json says which, and how often. *)
InstallOverMessages == last'.a = "CommitInstall" /\ disk.segs.es # <<>>
CrashDuringDownload == last'.a \in {"ProcessCrash", "PowerLoss"} /\ stage # NoStage

StepChecked == Checked(last)

RandomSpec == WeightedInit(TransferInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, common)]_all
=============================================================================
