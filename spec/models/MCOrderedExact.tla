--------------------------- MODULE MCOrderedExact ---------------------------
(* Two properties of Ordered that fail for almost any wrong effect. A
   configuration lists them last, because the others say more about the cause. *)
EXTENDS OrderedShows, MCLongLogs

(* The replica has exactly the contract's state as of its applied op, and the
   bookmarks of its checkpoint are durable. *)
Exact ==
    MayWrite =>
        /\ Matches(mem, Using.segs, ghost_hist[mem.applied + 1])
        /\ Using.bmsSynced \in Covered(Using.bms, Using.ckpt.applied) .. Len(Using.bms)

(* The steps with which a running replica catches up. *)
CatchUp ==
    \/ Serve
    \/ PurgeComplete(disk.marker.p, disk.marker.g)
    \/ PurgeSwitch(disk.marker.p, disk.marker.g)
    \/ \E k \in Subdirs : Unlink(k) \/ SyncDir(k)
    \/ /\ NextOp <= Len(log)
       /\ LET o == log[NextOp]
          IN IF o.k = "purge" THEN PurgeBegin(NextOp, o.g) \/ PurgeDuplicate(NextOp, o.g)
             ELSE Materialize(NextOp, o)

(* Until the replica serves the whole log, one of those steps or `boot` changes
   its state. *)
CatchesUpAfter(boot) ==
    CASE up = "fenced" -> TRUE
      [] up = "down"   -> ENABLED (boot /\ Running')
      [] OTHER         -> (up = "serve" /\ MayRead /\ mem.applied = Len(log)) \/ ENABLED (CatchUp /\ store' # store)
=============================================================================
