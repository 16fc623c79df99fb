---------------------------- MODULE MatrixAdvance ----------------------------
(* One `advance` replica under one class of faults. MatrixOrderedLocal explains
   the classes that need no action. Offsets continue and there is one
   generation, so a bare offset is as good as a tagged one. *)
EXTENDS MCAdvance

CONSTANTS
    Faults,     \* the names of the crash actions that are enabled
    InRecovery  \* each later crash happens during recovery

May(fault) ==
    /\ fault \in Faults
    /\ ghost_crashes < MaxCrashes
    /\ InRecovery /\ ghost_crashes > 0 => up = "replay"

MatrixMayCrash     == May("ProcessCrash")
MatrixMayLosePower == May("PowerLoss")
=============================================================================
