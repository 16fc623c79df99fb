------------------------- MODULE MCOrderedLocalLong -------------------------
(* MCOrderedLocal, and the long logs. *)
EXTENDS MCOrderedLocal, MCOrderedExact

WithLongOps    == TwoPurges \cup LongOps
LongAsked      == MCAsked \cup LongRequests
LongMayGrow(o) == IF Append(log, o) \in LongPrefixes THEN TRUE ELSE IsShort(Append(log, o), MaxOps, TwoPurges)

NoStuckReplica == CatchesUpAfter(Boot(BootState(disk).applied, OpenedAtBoot(disk)))
=============================================================================
