------------------------- MODULE TraceAdvanceGroup --------------------------
(* Validates all replicas of an `advance` partition. The design needs no group
   module of its own: its purge is an ordinary op that deletes all records,
   which OrderedGroup has. Without purge ops, OrderedGroup is one agreed log and
   replicas that have applied a prefix of it. This module assumes that the log
   has no purge op and that no event starts a generation; a trace that breaks
   this gets no verdict. *)
EXTENDS TraceOrderedGroup

TraceMayAsk(g) == FALSE

ASSUME \A i \in DOMAIN TraceLogs : \A l \in DOMAIN TraceLogs[i] : \A n \in DOMAIN TraceLogs[i][l] :
           TraceLogs[i][l][n].k \notin {"purge", "settle"}
ASSUME \A i \in DOMAIN TracePieces : \A j \in DOMAIN TracePieces[i] :
           TracePieces[i][j].a \notin {"PurgeComplete", "PurgeDuplicate"}
=============================================================================
