-------------------------- MODULE TransferResetShows --------------------------
(* The properties of TransferReset. Those of ResetRecordShows hold here too,
   except RetryIdempotent, because an install brings another floor. A generation
   starts at the floor that this replica chose or that came with a snapshot. *)
EXTENDS TransferReset, ResetRecordShows

(* An install leaves exactly its snapshot on disk. A view that omits `last` must
   include this formula. *)
NewInstallExact ==
    last.a = "CommitInstall" =>
        LET x == last.x
            p == Offered(x)
        IN /\ disk.ckpt = [applied |-> x.n, start |-> p.m.start, end |-> p.m.end, resetting |-> 0]
           /\ disk.reset.g = x.g /\ disk.done = x.g
           /\ disk.segs.es = p.segs
           /\ \A k \in Keys : Loaded(disk, x.n)[k].o = p.m.bm[k].o

(* A crash at any step of an install leaves exactly the old state or the new
   one. The current data directory exists, and after an install it holds the
   result of the ops above the snapshot's floor. None of that may be lost,
   because the journal does not have it. *)
InstallAtomic ==
    /\ root.there # "gone"
    /\ NewInstallExact
    /\ disk.ckpt.resetting <= disk.reset.g /\ disk.reset.g = ghost_reset.g =>
        Fresh1(first) \subseteq Readable(disk.segs.es, Len(log), 0)

(* No install of an op that the replica holds, or of a generation before its own. *)
OfferFreshness ==
    [][ last'.a = "CommitInstall" =>
            last'.x.n > mem.applied /\ ~Holds(last'.x.n) /\ last'.x.g >= mem.gen ]_all

(* Every op that the replica acknowledged is in its checkpoint or its journal. *)
AckDurable == first <= CHOOSE n \in {disk.ckpt.applied, Undone(disk).ckpt.applied} :
                            n <= disk.ckpt.applied /\ n <= Undone(disk).ckpt.applied

Download == StageChunk(stage.got + 1) \/ SyncPiece \/ StageState \/ CommitInstall(stage.x)

(* The download of a newer snapshot continues. *)
CanDownload == Running /\ stage # NoStage /\ Newer(stage.x) => ENABLED (Download /\ stage' # stage)

-----------------------------------------------------------------------------
(* Witnesses. Each says that the described situation never occurs, and its model
   must violate it. *)

(* A snapshot replaces a floor that lies above the snapshot's op. *)
NeverRebases ==
    [][ ~(last'.a = "CommitInstall" /\ mem.boundary > last'.x.n) ]_all

(* A snapshot brings a floor that its sender had not reached, and no further
   purge follows. *)
NeverFiltersOn ==
    [][ ~(last'.a = "Filtered" /\ ghost_installs > 0) ]_all

(* An install ends a purge between its reset and its bookmark cleanup. *)
NeverEndsReset ==
    [][ ~(last'.a = "CommitInstall" /\ Pending) ]_all

(* The replica refuses a snapshot of a newer op because it has purged further. *)
NeverRefusesGeneration ==
    [][ ~(last'.a = "RefuseTransfer" /\ last'.x.n > Len(log)) ]_all

\* The words in which a counterexample reports these expressions.
\* REFERENCE Fresh1(first)                   the messages of the ops that the journal has dropped
\* TERM Readable(disk.segs.es, Len(log), 0)  the set of <<offset, op>> on disk
=============================================================================
