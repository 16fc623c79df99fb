------------------------ MODULE MatrixResetRecordLocal ------------------------
(* One `reset-record` replica under one class of faults. MatrixOrderedLocal
   explains the classes that need no action. *)
EXTENDS MCResetRecord

CONSTANTS
    Faults,     \* the names of the enabled faults
    InRecovery  \* each later crash happens during recovery

Recovering == up = "replay" \/ work.step # "none"

May(fault) ==
    /\ fault \in Faults
    /\ ghost_crashes < MaxCrashes
    /\ InRecovery /\ ghost_crashes > 0 => Recovering

MatrixMayCrash     == May("ProcessCrash")
MatrixMayLosePower == May("PowerLoss")
MatrixMayBegin     == "BeginSequence" \in Faults /\ ghost_seqs < MaxSeqs
MatrixMayFail      == "StepFails" \in Faults
MatrixMayFailSync  == "SyncFails" \in Faults /\ ghost_crashes < MaxCrashes
=============================================================================
