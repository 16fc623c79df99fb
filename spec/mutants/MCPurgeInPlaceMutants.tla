------------------------ MODULE MCPurgeInPlaceMutants ------------------------
(* PurgeInPlace without each of its conditions. A configuration substitutes one
   operator, and TLC shows the behaviour that the condition excludes. *)
EXTENDS MCPurgeInPlace

(* For MayApply and MayRead: a cleanup holds nothing back. *)
Up == status = "up"

(* For Starts: a repeated purge cleans up again. *)
AnyPurge(op) == op.k = "purge"

(* For SavedTable: a boot finds only the table of the last checkpoint. *)
CheckpointedTable == ckpt.table

(* For MayUnlink: the cleanup starts before the marker is written. *)
PurgeIsNext == Cleaning \/ (HasNext /\ Starts(NextOp))

(* For Emptied: a failed unlink is ignored. *)
AnyContents(d) == TRUE

(* For AfterFailedSync: the replica retries the fsync. *)
KeepRunning == "up"

(* For Cleaned: the bookmark directory is emptied, but not fsynced. *)
SegmentsSynced == "append" \in synced /\ files = {}

(* For Switched: the marker is completed, and the old checkpoint stays. *)
OnlyCleaned == Cleaned

(* For InstalledMarker: the receiver keeps its own marker. *)
OwnMarker(v) == marker

(* For InstalledState: the receiver keeps its own table. *)
OwnTable(v) == [v EXCEPT !.table = mem.table]
=============================================================================
