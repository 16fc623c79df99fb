---------------------- MODULE MCRandomResetRecordGroup ----------------------
(* Random behaviours of a group, with elections, crashes and lost journals.
   Reads are frequent, because a store needs one. *)
EXTENDS MCResetRecordGroup, MCWeights, MCResetRecordGroupSituations

RandomWeightOf(name) ==
    CASE name \in {"Answer", "store", "append"} -> 60
      [] name = "BeginSequence" /\ KeepFloor    -> 3
      [] OTHER                                  -> UsualWeightOf(name)

(* A counterexample can be shortened only if there is one initial state. *)
RandomInit == Init /\ leader = r1

StepChecked == Checked(last)

RandomSpec == WeightedInit(RandomInit) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars
=============================================================================
