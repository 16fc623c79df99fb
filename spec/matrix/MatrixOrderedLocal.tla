-------------------------- MODULE MatrixOrderedLocal --------------------------
(* One `ordered` replica under one class of faults. Some classes need no action
   of their own:
   - A failed fsync of messages or bookmarks stops the replica until its machine
     reboots, which is a power loss.
   - After a failed directory fsync nothing is applied until the record is
     written again, so the outcome is that of a power loss before or after the
     write.
   - A replica that refuses a corrupt record has crashed and never boots.
   - Partitions share nothing, so a crash between the purges of two is a crash
     at some step of each. *)
EXTENDS MCOrderedLocal

CONSTANTS
    Faults,     \* the names of the crash actions that are enabled
    InRecovery  \* each later crash happens during recovery

Recovering == up = "replay" \/ ghost_found # "none"

May(fault) ==
    /\ fault \in Faults
    /\ ghost_crashes < MaxCrashes
    /\ InRecovery /\ ghost_crashes > 0 => Recovering

MatrixMayCrash     == May("ProcessCrash")
MatrixMayLosePower == May("PowerLoss")
=============================================================================
