--------------------------- MODULE SIMResetRecord ---------------------------
(* The behaviours of ResetRecord that can be replayed on the implementation. A
   power loss that leaves the disk unchanged is left out, because it equals a
   ProcessCrash. *)
EXTENDS MCResetRecord, ResetRecordDriven

SimInit == Init /\ DrivenInit

Drivable ==
    /\ ServesAtOnce
    /\ ItsWay
    /\ last'.a = "PowerLoss" => disk' # disk

(* The request for the implementation, and the state that it must show. *)
SimShown == [log |-> log, up |-> up, mem |-> mem, work |-> work, disk |-> disk, undoable |-> undoable, finishing |-> finishing,
             found |-> found, cut |-> cut]

(* For MCReplayWeights: a purge would remove something. *)
HasMessages == mem.start < mem.end

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext ==
    /\ Taken
    /\ \/ Next
       \/ \E q \in SimReads : Answer(q)
    /\ Drivable
    /\ DrivenNext

SimSpec == SimInit /\ [][SimNext]_<<vars, driven>>

(* A re-created partition has applied its log, because a trace without an
   applied op is undecided. A file whose creation was never synced cannot come
   back after a failed fsync of its removal. *)
Led ==
    /\ last'.a = "Recreate" => up # "down" /\ mem.applied = Len(log)
    /\ RetrySync /\ last'.a = "UnlinkBookmarks" => disk.files[last'.k].synced = Len(disk.files[last'.k].es)

(* The view omits the number of crashes, because behaviours that cover every
   transition may need more than the model allows. *)
SimView == <<store, driven, ghost_crashes>>
=============================================================================
