------------------------- MODULE MCResetRecordDefects -------------------------
(* The defects of ResetRecord and ResetRecordState. MCDefects describes how they
   are switched on. *)
EXTENDS ResetRecord, MCDefects

CONSTANTS
    RetryResetsAgain,
    CompleteBeforeCleanup,
    BookmarkNoDirSync,
    FloorNotKept,
    HeldDropped,
    CompletionFailureIgnored

(* Switches, which a configuration may leave out. *)
HeldReordered               == FALSE
DirsyncFailureIgnored       == FALSE
AdvancedOnFailure           == FALSE
FloorKeptAcrossIncarnations == FALSE

(* DEFECT RetryResetsAgain: a retry resets the messages again. *)
ASSUME IsSwitch(RetryResetsAgain, "RetryResetsAgain")
RetryResetsAgain_NeedsReset(g)   == g > mem.gen \/ (Pending /\ g = mem.gen)
RetryResetsAgain_NeedsCleanup(g) == FALSE

(* DEFECT CompleteBeforeCleanup: the completion does not wait for the cleanup,
   which then goes on in the step "late". *)
ASSUME IsSwitch(CompleteBeforeCleanup, "CompleteBeforeCleanup")
CompleteBeforeCleanup_Completable == work.step \in {"clean", "cleaned"}
CompleteBeforeCleanup_Cleaning    == work.step \in {"clean", "late"}
CompleteBeforeCleanup_WorkAfterCompletion ==
    IF work.step = "clean" THEN [work EXCEPT !.step = "late"] ELSE NoWork
CompleteBeforeCleanup_WorkAfterCleanup ==
    IF work.step = "late" THEN NoWork ELSE [work EXCEPT !.step = "cleaned"]

(* DEFECT BookmarkNoDirSync: the unlinks get no directory fsync. *)
ASSUME IsSwitch(BookmarkNoDirSync, "BookmarkNoDirSync")
BookmarkNoDirSync_UnlinksSynced == disk

(* DEFECT FloorNotKept: a boot forgets the floor. *)
ASSUME IsSwitch(FloorNotKept, "FloorNotKept")
FloorNotKept_StoredFloor(d) == 0

(* DEFECT HeldDropped: the held changes are dropped. *)
ASSUME IsSwitch(HeldDropped, "HeldDropped")
HeldDropped_StillHeld == <<>>

(* DEFECT HeldReordered: the newest held change is proposed first. *)
ASSUME IsSwitch(HeldReordered, "HeldReordered")
HeldReordered_NextHeld == Len(held)

(* DEFECT DirsyncFailureIgnored: the purge continues after a failed directory
   fsync. *)
ASSUME IsSwitch(DirsyncFailureIgnored, "DirsyncFailureIgnored")
DirsyncFailureIgnored_WorkAfterFailure ==
    IF work.step = "clean" /\ (\A k \in Keys : disk.files[k].es = <<>>)
    THEN [work EXCEPT !.step = "cleaned"] ELSE NoWork

(* The wrong version of MemAfterFailure for the next two switches. *)
AheadOfRecords ==
    CASE CompletionFailureIgnored /\ work.step = "cleaned" -> [mem EXCEPT !.settled = work.g]
      [] AdvancedOnFailure /\ work.step = "empty" -> [mem EXCEPT !.gen = work.g, !.end = 0]
      [] OTHER -> mem

(* DEFECT CompletionFailureIgnored: the purge counts as complete without its
   record. *)
ASSUME IsSwitch(CompletionFailureIgnored, "CompletionFailureIgnored")
CompletionFailureIgnored_MemAfterFailure == AheadOfRecords

(* DEFECT AdvancedOnFailure: the generation changes without its record. *)
ASSUME IsSwitch(AdvancedOnFailure, "AdvancedOnFailure")
AdvancedOnFailure_MemAfterFailure == AheadOfRecords

(* DEFECT FloorKeptAcrossIncarnations: the deleted partition's floor is used. *)
ASSUME IsSwitch(FloorKeptAcrossIncarnations, "FloorKeptAcrossIncarnations")
FloorKeptAcrossIncarnations_RecreatedDisk == [BlankDisk EXCEPT !.reset.floor = disk.reset.floor]
=============================================================================
