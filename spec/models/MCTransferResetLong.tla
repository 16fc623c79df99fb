------------------------- MODULE MCTransferResetLong ------------------------
(* MCTransferReset in the long logs. The group commits a whole log first, and
   nothing interrupts a download. *)
EXTENDS MCTransferReset, MCResetRecordExact

InLongLog   == common \in LongPrefixes
LongMayStep == common \in LongLogs /\ stage = NoStage /\ (ghost_installs > 0 => up # "serve")
LongMayInstall == MCMayInstall /\ common \in LongLogs /\ Len(log) = mem.applied /\ work = NoWork
LongOffers  == {x \in MCOffers : x.floor \in {0, 2} /\ x.n > 2}

Exact == AsPromised

Download == StageChunk(stage.got + 1) \/ SyncPiece \/ StageState \/ CommitInstall(stage.x)

(* The replica catches up, and the download of a newer snapshot continues. *)
NoStuckReplica ==
    /\ CatchesUp
    /\ Running /\ stage # NoStage /\ Newer(stage.x) => ENABLED (Download /\ stage' # stage)
=============================================================================
