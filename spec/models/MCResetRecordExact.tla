------------------------- MODULE MCResetRecordExact -------------------------
(* The properties of MCOrderedExact for ResetRecord. *)
EXTENDS ResetRecordShows, MCLongLogs

(* The contract's state after the ops above the floor and up to op n. *)
RECURSIVE Promised(_)
Promised(n) ==
    IF n <= ghost_reset.floor THEN [Fresh(<<>>) EXCEPT !.gen = ghost_reset.g, !.settled = mem.settled]
    ELSE Upon(Promised(n - 1), n, log[n]).c

(* A serving replica has exactly that state. *)
AsPromised == up = "serve" /\ ~Resetting => Matches(mem, disk.segs.es, Promised(mem.applied))

Purging ==
    \/ UnlinkSegments \/ SyncSegments \/ ResetRecord(work.g, work.floor)
    \/ (\E k \in Keys : UnlinkBookmarks(k)) \/ SyncBookmarks
    \/ PurgeComplete(work.g) /\ work' = NoWork /\ ~Pending'

(* The next step of a boot, a purge, replay or a held request is possible, and
   has its effect. *)
CatchesUp ==
    CASE ~Running -> ENABLED (Boot(disk.ckpt.applied) /\ Running')
      [] Running /\ mem.orphan -> ENABLED (DropFloor /\ ~mem'.orphan)
      [] OTHER ->
            IF work.step # "none" THEN ENABLED (Purging /\ store' # store)
            ELSE IF Resetting THEN \E g \in Generations : ENABLED (ResetFrontier(g) /\ work' # work)
            ELSE IF Pending THEN ENABLED (RetryPurge(mem.gen) /\ work' # work)
            ELSE IF NextOp <= Len(log) THEN ENABLED ((Filtered(NextOp) \/ Materialize(NextOp)) /\ mem'.applied = NextOp)
            ELSE IF up # "serve" THEN ENABLED (Serve /\ up' = "serve")
            ELSE held # <<>> => ENABLED (Release /\ log' = Append(log, Head(held)))

(* A purge is no op in this design, so it can fall after any op of this log. *)
ResetLogs == {<<AppendOp(NoSession, 2), StoreOp(KeyB, -1, 1), AdvanceOp(1), DeleteOp(KeyB)>>}
=============================================================================
