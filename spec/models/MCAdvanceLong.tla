---------------------------- MODULE MCAdvanceLong ---------------------------
(* MCAdvance, and the long logs. *)
EXTENDS MCAdvance, MCLongLogs

WithLongOps    == MarkOps \cup LongOps
LongMayGrow(o) == IF Append(log, o) \in LongPrefixes THEN TRUE ELSE IsShort(Append(log, o), MaxOps, MarkOps)

(* The replica has exactly the contract's state as of its applied op. *)
Exact == Running => Matches(mem, There, Truth)

CatchUp ==
    \/ Boot(disk.ckpt.applied)
    \/ Serve
    \/ mem.applied < Len(log) /\ Materialize(mem.applied + 1, log[mem.applied + 1])

(* Until the replica serves the whole log, one of those steps changes its state. *)
NoStuckReplica == (up = "serve" /\ mem.applied = Len(log)) \/ ENABLED (CatchUp /\ store' # store)
=============================================================================
