-------------------------- MODULE MCResetRecordLong -------------------------
(* MCResetRecord with the properties of MCResetRecordExact. LongMayJournal
   restricts it to the long logs. *)
EXTENDS MCResetRecord, MCResetRecordExact

LongMayJournal(o) == MCMayJournal(o) /\ Append(log, o) \in LongPrefixes

(* A new floor covers every applied op, and none that is journaled later. *)
Exact == AsPromised /\ (work.step = "reset" => work.floor \in mem.applied .. Len(log))

NoStuckReplica == CatchesUp
=============================================================================
