--------------------------- MODULE MCTransferLong ---------------------------
(* MCTransfer, and the long logs. In a long log, nothing interrupts a download,
   the replica crashes only after the install, and the log then stops growing. *)
EXTENDS MCTransfer, MCOrderedExact

Short == IsShort(log, MaxOps, MCOps)

WithLongOps  == MCOps \cup LongOps
LongAsked    == MCAsked \cup LongRequests
LongNumbers  == MCNumbers \cup UNION {DOMAIN l : l \in LongLogs}
LongMayCrash == MCMayCrash /\ (~Short => ghost_installs > 0)
LongMayStep  == IF Short THEN MCMayStep ELSE stage = NoStage
LongMayGrow(o) ==
    IF IsShort(Append(log, o), MaxOps, MCOps) THEN MCMayGrow(o)
    ELSE Append(log, o) \in LongPrefixes /\ stage = NoStage /\ ghost_installs + ghost_crashes = 0

Download == StageChunk(stage.got + 1) \/ SyncPiece \/ StageState \/ CommitInstall(stage.n)

(* The replica catches up, and the download of a newer snapshot continues. *)
NoStuckReplica ==
    /\ CatchesUpAfter(OpenDataDir(ReplayFrom, OpenedAtBoot(disk)))
    /\ Running /\ stage.n > journal.held => ENABLED (Download /\ stage' # stage)
    /\ Running /\ stage # NoStage => ENABLED (DropTransfer /\ stage' = NoStage)
=============================================================================
