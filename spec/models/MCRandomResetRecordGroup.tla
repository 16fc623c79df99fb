---------------------- MODULE MCRandomResetRecordGroup ----------------------
(* Random behaviours of a group, with elections, crashes and lost journals. The
   module has one consumer, whose reads lead to its stores. *)
EXTENDS MCResetRecordGroup, MCWeights

RandomWeightOf(name) == IF name \in {"Answer", "store"} THEN 60 ELSE UsualWeightOf(name)

(* A counterexample can be shortened only if there is one initial state. *)
RandomInit == Init /\ leader = r1

StepChecked == Checked(last)

RandomSpec == WeightedInit(RandomInit) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars
=============================================================================
