-------------------------- MODULE MCReplayWeights ---------------------------
(* The weights of random behaviours for replay. These are much shorter than the
   samples that check properties, and have few ops and generations to spend. The
   weights of MCWeights are therefore shifted: an empty log is filled first, and
   a log with messages soon gets a bookmark or is purged. Every step stays possible.

   `purgelab trace behaviours --count` combines this module with a SIM module,
   whose operator HasMessages gives the argument `filled`. *)
EXTENDS MCWeights

Removals == {"advance", "NewPurge", "RequestPurge", "Reconcile", "ResetFrontier"}
Stores   == {"store", "commit"}

ShiftedWeightOf(name, filled) ==
    CASE name \in Removals           -> IF filled THEN 6 * UsualWeightOf(name) ELSE 1
      [] name \in Stores /\ filled   -> 2 * UsualWeightOf(name)
      [] name = "append" /\ ~filled  -> 20 * UsualWeightOf(name)
      [] name = "NewOp" /\ ~filled   -> 3 * UsualWeightOf(name)
      [] OTHER                       -> UsualWeightOf(name)

(* TLC has found no step in this state, and is trying another value of Luck. *)
Retrying == TLCGet(StuckRegister) = TLCGet("level")
=============================================================================
