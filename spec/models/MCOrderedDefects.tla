--------------------------- MODULE MCOrderedDefects ---------------------------
(* The defects of Ordered and Disk. MCDefects describes how they are switched
   on. *)
EXTENDS Ordered, MCDefects

(* The switches. A configuration lists only those that it sets. *)
MarkerNoDirSync           == FALSE
BookmarkGenerationIgnored == FALSE
ReplayBelowBoundary       == FALSE
ApplyPastPurge            == FALSE
CompleteEarly             == FALSE
CheckpointBeforeSync      == FALSE
FutureBookmarks           == FALSE

(* DEFECT MarkerNoDirSync: the marker is renamed into place without a directory
   fsync. *)
ASSUME IsSwitch(MarkerNoDirSync, "MarkerNoDirSync")
MarkerNoDirSync_WriteMarker(d, m) == [d EXCEPT !.marker = m]

(* DEFECT BookmarkGenerationIgnored: a boot also loads the previous generation's
   bookmarks. *)
ASSUME IsSwitch(BookmarkGenerationIgnored, "BookmarkGenerationIgnored")
BookmarkGenerationIgnored_BookmarkLog(d, g) ==
    LET older == {h \in Directories(d) : h < g}
    IN IF older = {} THEN d.dirs[g].bms
       ELSE d.dirs[CHOOSE h \in older : \A x \in older : x <= h].bms \o d.dirs[g].bms

(* DEFECT ReplayBelowBoundary: replay starts at the first op, despite a complete
   marker. *)
ASSUME IsSwitch(ReplayBelowBoundary, "ReplayBelowBoundary")
ReplayBelowBoundary_ReplayAfter(ckpt) == FirstOp

(* DEFECT ApplyPastPurge: ops after n are applied before the purge is
   complete. *)
ASSUME IsSwitch(ApplyPastPurge, "ApplyPastPurge")
ApplyPastPurge_WhilePurging(n) == [mem EXCEPT !.applied = n]

(* DEFECT CompleteEarly: the marker does not wait for the directory. *)
ASSUME IsSwitch(CompleteEarly, "CompleteEarly")
CompleteEarly_Switched(n, g) == TRUE

(* DEFECT CheckpointBeforeSync: the checkpoint does not wait for the fsync of
   the segments. *)
ASSUME IsSwitch(CheckpointBeforeSync, "CheckpointBeforeSync")
CheckpointBeforeSync_SegsSyncedFor(n) == Using.segsSynced

(* DEFECT FutureBookmarks: a boot loads bookmarks above the checkpoint. *)
ASSUME IsSwitch(FutureBookmarks, "FutureBookmarks")
FutureBookmarks_WrittenBy(e, n) == TRUE
=============================================================================
