---------------------------- MODULE InPlaceDriven ----------------------------
(* The implementation's choices in a purge in place, for SIMOrdered and
   SIMTransfer:
   - It cleans the segments first, and then the bookmarks.
   - Each subdirectory has one file, which a power loss brings back whole or not
     at all.
   - A boot fsyncs the subdirectories, so no earlier removal can be undone.
   - A boot finishes the cleanup before anything else. The driver does not fail its
     fsyncs.
   - Compaction does not use a purge's checkpoint before the purge is complete. *)
EXTENDS Ordered

SimFileSizes(k) == {Len(Using[k])}

(* A boot is finishing a cleanup. *)
Finishing == InPlace /\ ghost_found # "none"

CleanupDrivable ==
    /\ Finishing => last'.a \in {"Unlink", "SyncDir", "PurgeSwitch", "PurgeComplete", "ProcessCrash", "PowerLoss"}
    /\ last'.a \in {"Unlink", "SyncDir", "SyncFails"} => (last'.k = "bms" <=> "segs" \in cleanup.synced)
    /\ (last'.a = "Compact" /\ Cleaning) => ~Switched(disk.marker.p, disk.marker.g)
    /\ last'.a = "PowerLoss" =>
        \A k \in Subdirs : LET file == OpsOf(Using.unlinked[k]) IN last'.back \cap file \in {{}, file}

(* The ops whose removal a power loss can undo after a step, if it could undo that
   of `before`. *)
UndoableInPlace(before) ==
    IF last'.a = "Boot" THEN {} ELSE Undoable(disk') \ (Undoable(disk) \ before)

(* Adds to a shown state what the driver needs of the variant. *)
WithVariant(shown) == IF InPlace THEN shown @@ [inPlace |-> TRUE, finishing |-> Finishing] ELSE shown
=============================================================================
