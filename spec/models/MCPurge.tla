------------------------------- MODULE MCPurge -------------------------------
(* Bounds under which TLC checks what `purgelab spec prove` proves of Purge, as
   a second opinion that does not depend on the translation to SMT. *)
EXTENDS Purge

CONSTANT MaxOps

Bounded       == Len(log) <= MaxOps
AlwaysForward == [][Forward]_vars

(* A wrong rule about the consumer needs a message on each side of a purge, and
   often five ops. To afford those, a model may replace these actions: the replica
   then neither lags nor crashes, and keeps its old directories. *)
NoOp(op)                == FALSE
NoReclaim(g)            == FALSE
NoPowerLoss(g, n, back) == FALSE
NoInstall(n)            == FALSE

(* Situations that a sample must reach. *)
PollsTwoGenerations == \E m \in seen' \ seen : \E old \in seen : Gen(old) < Gen(m)
StoreOvertaken      == Len(log') > Len(log) /\ log'[Len(log')].k = "store" /\ log'[Len(log')].g < Gen(Len(log))
==============================================================================
