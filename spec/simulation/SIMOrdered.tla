----------------------------- MODULE SIMOrdered -----------------------------
(* The behaviours of Ordered that can be replayed on the implementation. Where
   the specification leaves a choice, this module makes the implementation's:
   - The replica serves as soon as it may.
   - It removes old directories in the order of their generations.
   - An fsync makes the whole file durable, also the entries of later ops.
   - A boot and each step of a purge fsync the parent directory, so no earlier
     removal can be undone. *)
EXTENDS MCOrderedLocal, InPlaceDriven

VARIABLE undoable   \* directories, or in place ops, whose removal a power loss can undo

SimCovered(entries, n) ==
    IF entries = <<>> THEN 0
    ELSE IF "base" \in DOMAIN entries[1] /\ entries[1].op > n THEN 0   \* no segment file is in use yet
    ELSE Len(entries)

SimInit == Init /\ undoable = {}

Drivable ==
    /\ InPlace => CleanupDrivable
    /\ (up = "replay" /\ MayRead /\ mem.applied >= Front(disk)) => last'.a \in {"Serve", "ProcessCrash", "PowerLoss"}
    /\ last'.a = "Reclaim" => \A g \in Directories(disk) : last'.g <= g
    /\ last'.a = "PowerLoss" => last'.back \subseteq undoable

(* The request for the implementation, and the state that it must show. *)
SimShown == WithVariant([log |-> log, up |-> up, mem |-> mem, disk |-> disk, undoable |-> undoable])

(* For MCReplayWeights: a purge would remove something. *)
HasMessages == mem.start < mem.end

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext ==
    /\ Taken
    /\ Next
    /\ Drivable
    /\ undoable' = IF InPlace THEN UndoableInPlace(undoable) ELSE
        CASE last'.a = "Reclaim" -> undoable \cup {last'.g}
          [] last'.a \in {"PurgeBegin", "PurgeSwitch", "PurgeComplete", "PowerLoss", "Boot"} -> {}
          [] OTHER -> undoable

SimSpec == SimInit /\ [][SimNext]_<<vars, undoable>>

(* The view omits the number of crashes, so there may be any number. *)
SimView == <<store, undoable, Finishing>>
=============================================================================
