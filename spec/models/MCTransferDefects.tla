-------------------------- MODULE MCTransferDefects ---------------------------
(* The defects of Transfer. MCDefects describes how they are switched on. *)
EXTENDS Transfer, MCOrderedDefects

(* The switches. A configuration lists only those that it sets. *)
InstallBeforeSync                 == FALSE
StagedRenameWithoutSync           == FALSE
OldGenerationBookmarksTransferred == FALSE
OlderOfferAccepted                == FALSE
JournaledOpsDropped               == FALSE
PurgeRacesInstall                 == FALSE
BoundaryNotRebased                == FALSE
ReplayCoveredOps                  == FALSE
CompactPastCheckpoint             == FALSE

(* DEFECT InstallBeforeSync: the install does not wait for the fsync of the
   chunks. *)
ASSUME IsSwitch(InstallBeforeSync, "InstallBeforeSync")
InstallBeforeSync_ChunksDurable == TRUE

(* DEFECT StagedRenameWithoutSync: the renames get no directory fsync. *)
ASSUME IsSwitch(StagedRenameWithoutSync, "StagedRenameWithoutSync")
StagedRenameWithoutSync_StateWritten == "unsynced"

(* DEFECT OldGenerationBookmarksTransferred: the snapshot keeps purged
   bookmarks. *)
ASSUME IsSwitch(OldGenerationBookmarksTransferred, "OldGenerationBookmarksTransferred")
OldGenerationBookmarksTransferred_PeerPurged(p, n, g) ==
    [m |-> FreshState(n, g, g), segs |-> <<>>, bms |-> p.bms]

(* The wrong version of Newer for the next two switches. *)
TooEager(n) == OlderOfferAccepted \/ n > Min(journal.held, mem.applied)

(* DEFECT OlderOfferAccepted: any snapshot is accepted. *)
ASSUME IsSwitch(OlderOfferAccepted, "OlderOfferAccepted")
OlderOfferAccepted_Newer(n) == TooEager(n)

(* DEFECT JournaledOpsDropped: ops not known to be committed may be
   discarded. *)
ASSUME IsSwitch(JournaledOpsDropped, "JournaledOpsDropped")
JournaledOpsDropped_Newer(n) == TooEager(n)

(* DEFECT PurgeRacesInstall: ops journaled during the download are ignored. *)
ASSUME IsSwitch(PurgeRacesInstall, "PurgeRacesInstall")
PurgeRacesInstall_StillNewer(n) == TRUE

(* DEFECT BoundaryNotRebased: the replica keeps its own boundary. *)
ASSUME IsSwitch(BoundaryNotRebased, "BoundaryNotRebased")
BoundaryNotRebased_InstalledBoundary(p) == mem.boundary

(* DEFECT ReplayCoveredOps: journal files from before the install are
   replayed. *)
ASSUME IsSwitch(ReplayCoveredOps, "ReplayCoveredOps")
ReplayCoveredOps_ReplayFrom ==
    IF journal.first < root.n THEN journal.first ELSE BootState(disk).applied

(* DEFECT CompactPastCheckpoint: applied ops are dropped before they are
   durable. *)
ASSUME IsSwitch(CompactPastCheckpoint, "CompactPastCheckpoint")
CompactPastCheckpoint_CompactTo == mem.applied
=============================================================================
