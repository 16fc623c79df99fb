------------------------- MODULE MCOrderedGroupLong -------------------------
(* MCOrderedGroup, and the long logs. Their ops are proposed one at a time. A
   replica may lag by any number of them, so crashes can wait for the last. *)
EXTENDS MCOrderedGroup, MCOrderedGroupExact

Short(l) == intent <= MaxIntent /\ IsShort(l, MaxOps, FewOps \cup {PurgeOp(g) : g \in 1 .. MaxIntent})

WithLongOps       == FewOps \cup {o \in LongOps : o.k # "purge"}
LongAsked         == MCAsked \cup LongRequests
LongMayAsk(g)     == IF Short(log) THEN MCMayAsk(g) ELSE commit = Len(log) /\ PurgeFollows(log, g)
LongMayPropose(o) == ~Short(Append(log, o)) => commit = Len(log) /\ ghost_crashes = 0 /\ Append(log, o) \in LongPrefixes
LongMayCrash(r)   == MCMayCrash(r) /\ (~Short(log) => commit = Len(log) /\ log \in LongLogs)

Exact          == EachExact
NoStuckReplica == EachCatchesUp
=============================================================================
