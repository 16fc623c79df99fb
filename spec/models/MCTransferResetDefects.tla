------------------------ MODULE MCTransferResetDefects ------------------------
(* The defects of TransferReset. MCDefects describes how they are switched
   on. *)
EXTENDS TransferReset, MCResetRecordDefects

CONSTANTS
    FloorNotRebased,
    OlderGenerationInstalled,
    InstallBeforeSync,
    StagedRenameWithoutSync,
    PurgeRacesInstall,
    CompactPastCheckpoint

(* DEFECT FloorNotRebased: the replica keeps its own floor. *)
ASSUME IsSwitch(FloorNotRebased, "FloorNotRebased")
FloorNotRebased_InstalledFloor(x) == disk.reset.floor

(* DEFECT OlderGenerationInstalled: only op numbers are compared. *)
ASSUME IsSwitch(OlderGenerationInstalled, "OlderGenerationInstalled")
OlderGenerationInstalled_KeepsPurges(x) == TRUE

(* DEFECT InstallBeforeSync: the install does not wait for the fsync of the
   chunks. *)
ASSUME IsSwitch(InstallBeforeSync, "InstallBeforeSync")
InstallBeforeSync_ChunksDurable == TRUE

(* DEFECT StagedRenameWithoutSync: the renames get no directory fsync. *)
ASSUME IsSwitch(StagedRenameWithoutSync, "StagedRenameWithoutSync")
StagedRenameWithoutSync_StateWritten == "unsynced"

(* DEFECT PurgeRacesInstall: a purge during the download is ignored. *)
ASSUME IsSwitch(PurgeRacesInstall, "PurgeRacesInstall")
PurgeRacesInstall_StillNewer(x) == TRUE

(* DEFECT CompactPastCheckpoint: applied ops are dropped before they are
   durable. *)
ASSUME IsSwitch(CompactPastCheckpoint, "CompactPastCheckpoint")
CompactPastCheckpoint_CompactTo == mem.applied
=============================================================================
