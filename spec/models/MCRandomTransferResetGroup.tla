--------------------- MODULE MCRandomTransferResetGroup ---------------------
(* Random behaviours of a group that exchanges snapshots, with elections, crashes
   and lost journals. Reads are frequent, because a store needs one. *)
EXTENDS MCTransferResetGroup, MCWeights, MCResetRecordGroupSituations

RandomWeightOf(name) ==
    CASE name \in {"Answer", "store", "append"} -> 60
      [] name = "BeginSequence" /\ KeepFloor    -> 3
      [] OTHER                                  -> UsualWeightOf(name)

(* A counterexample can be shortened only if there is one initial state. *)
RandomInit == TransferInit /\ leader = r1

(* Steps that a sample must reach. manifest.json says which, and how often. *)
InstallOfMessages == last'.a = "CommitInstall" /\ rep'[last'.r].msgs # <<>>

StepChecked == Checked(last)

RandomSpec == WeightedInit(RandomInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, log)]_all
=============================================================================
