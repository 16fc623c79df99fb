--------------------- MODULE MCRandomTransferResetGroup ---------------------
(* Random behaviours of a group that exchanges snapshots, with elections, crashes
   and lost journals. The module has one consumer, whose reads lead to its stores. *)
EXTENDS MCTransferResetGroup, MCWeights

RandomWeightOf(name) == IF name \in {"Answer", "store"} THEN 60 ELSE UsualWeightOf(name)

(* A counterexample can be shortened only if there is one initial state. *)
RandomInit == TransferInit /\ leader = r1

StepChecked == Checked(last)

RandomSpec == WeightedInit(RandomInit) /\ [][\E luck \in Luck : Weighted(luck, TransferNext, last, log)]_all
=============================================================================
