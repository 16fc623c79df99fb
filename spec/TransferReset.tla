---------------------------- MODULE TransferReset ----------------------------
(* Snapshot installation on one `reset-record` replica. Each durable step of an
   install can interleave with each step of a purge, and a crash can fall
   between any two. The actions have the same names and meaning as in Transfer.

   Replicas that have applied the same ops may differ here, because each chose
   its own floor. An offer therefore names the sender's generation and floor
   besides its op, and holds the result of the ops above that floor. A sender
   that has not yet reached its floor offers an empty state, and the receiver
   skips those ops too.

   The snapshot's floor replaces the receiver's, which may count ops that never
   committed or whose numbers have restarted. Generations are not ops here, so
   an offer is compared by op and by generation. The old data directory, with
   its journal, stays intact until the switch.

   The records that complete the new data directory are one step, because
   nothing reads them before the switch. Any op, generation and floor may be
   offered; TransferResetGroup describes the senders. The removal of old data
   directories is left out. *)
EXTENDS ResetRecord

VARIABLES
    common,         \* the ops that the group has committed
    first,          \* the last op that the journal has dropped
    stage,          \* the download; see NoStage
    root,           \* [n, there]: the op of the current data directory (0 for the
                    \* first), and whether it is durable: "yes", "unsynced" or "gone"
    ghost_installs  \* number of installs

transfer == <<common, first, stage, root, ghost_installs>>
all      == <<vars, transfer>>

(* In `stage`, the first `got` chunks of snapshot x are written, and perhaps
   `synced`. `state` says whether the remaining files are in place: "no",
   "unsynced" or "yes". *)
NoOffer == [n |-> 0, g |-> 0, floor |-> 0]
NoStage == [x |-> NoOffer, got |-> 0, synced |-> FALSE, state |-> "no"]

(* A model replaces these operators to bound its state space. *)
MayLag     == TRUE     \* an op may be committed without this replica
MayInstall == TRUE
MayCompact == TRUE
MayStep    == TRUE     \* the replica takes a step of ResetRecord
Offers     == {}       \* what may be offered

TransferInit ==
    /\ Init
    /\ common = <<>>
    /\ first = 0
    /\ stage = NoStage
    /\ root = [n |-> 0, there |-> "yes"]
    /\ ghost_installs = 0

(* The first n committed ops. *)
Agreed(n) == SubSeq(common, 1, n)
Reached(n) == n \in 1 .. Len(common)

(* The journal holds the committed op n. *)
Holds(n) == n <= Len(log) /\ Reached(n) /\ SubSeq(log, 1, n) = Agreed(n)

(* A peer's state p after it applies o as op n. *)
PeerAfter(p, n, o) ==
    LET e == EffectOf(p.m, o)
    IN [m |-> After(p.m, n, e),
        segs |-> IF e.k = "append" THEN Append(p.segs, [op |-> n, base |-> e.base, n |-> e.n])
                 ELSE p.segs,
        files |-> CASE e.k = "store"  -> [p.files EXCEPT ![e.key] = <<[op |-> n, o |-> e.o, g |-> p.m.gen]>>]
                    [] e.k = "delete" -> [p.files EXCEPT ![e.key] = <<>>]
                    [] OTHER -> p.files]

(* The same for ops n to m. It splits the range in halves to keep the recursion
   shallow. *)
RECURSIVE PeerUpTo(_, _, _, _)
PeerUpTo(p, ops, n, m) ==
    IF n > m THEN p
    ELSE IF n = m THEN PeerAfter(p, n, ops[n])
    ELSE LET half == (n + m) \div 2
         IN CHOOSE r \in {PeerUpTo(q, ops, half + 1, m) : q \in {PeerUpTo(p, ops, n, half)}} : TRUE

(* The contents of snapshot x, given the committed ops. *)
Made(x, ops) ==
    PeerUpTo([m |-> FreshState(x.floor, x.g, x.g), segs |-> <<>>, files |-> [k \in Keys |-> <<>>]],
             ops, x.floor + 1, x.n)

Offered(x) == Made(x, common)

Chunks(x) == Len(Offered(x).segs)

(* The floor comes with snapshot x, whose contents depend on it. *)
InstalledFloor(x) == x.floor

(* The data directory that results from installing snapshot x. *)
DataDir(x) ==
    LET p == Offered(x)
        File(es) == [es |-> es, synced |-> Len(es)]
    IN [BlankDisk EXCEPT
        !.ckpt = [applied |-> x.n, start |-> p.m.start, end |-> p.m.end, resetting |-> 0],
        !.segs = [es |-> p.segs, synced |-> IF stage.synced THEN Len(p.segs) ELSE 0],
        !.files = [k \in Keys |-> File(p.files[k])],
        !.reset = [g |-> x.g, floor |-> InstalledFloor(x)],
        !.done = x.g]

(* Snapshot x undoes none of the replica's purges. *)
KeepsPurges(x) == x.g >= mem.gen

(* Snapshot x is also above every committed op that the replica holds. *)
Newer(x) ==
    /\ x.n > mem.applied
    /\ ~Holds(x.n)
    /\ KeepsPurges(x)

(* The last op that the journal may drop: that of a checkpoint which no power
   loss can undo. *)
CompactTo == IF disk.undo.k = "ckpt" THEN disk.undo.v.applied ELSE disk.ckpt.applied

Staging(s) ==
    /\ stage' = s
    /\ UNCHANGED <<store, ghosts, common, first, root, ghost_installs>>

-----------------------------------------------------------------------------
(* ACTION CommitElsewhere
   The group commits the next op. This replica may hold it, lack it, or hold
   another op in its place. *)
CommitElsewhere(o) ==
    /\ MayLag
    /\ common' = Append(common, o)
    /\ last' = [a |-> "CommitElsewhere", n |-> Len(common) + 1, o |-> o]
    /\ UNCHANGED <<store, ghosts, first, stage, root, ghost_installs>>

(* ACTION Compact
   The replica drops the ops up to n from its journal. A durable checkpoint
   covers them, so replay will not need them.
   Go: impl/replica.compactStep *)
Compact(n) ==
    /\ Running
    /\ MayCompact
    /\ n > first
    /\ n <= CompactTo
    /\ first' = n
    /\ last' = [a |-> "Compact", n |-> n]
    /\ UNCHANGED <<store, ghosts, common, stage, root, ghost_installs>>

(* ACTION StageManifest
   The replica accepts offer x, and starts to download it.
   Go: impl/replica.beginPull *)
StageManifest(x) ==
    /\ Running
    /\ MayInstall
    /\ Reached(x.n)
    /\ Newer(x)
    /\ stage = NoStage
    /\ last' = [a |-> "StageManifest", x |-> x]
    /\ Staging([NoStage EXCEPT !.x = x])

(* ACTION RefuseTransfer
   The replica refuses a snapshot of an op that it holds, or of an older
   generation.
   Go: impl/replica.checkFresh *)
RefuseTransfer(x) ==
    /\ Running
    /\ Reached(x.n)
    /\ ~Newer(x)
    /\ last' = [a |-> "RefuseTransfer", x |-> x]
    /\ UNCHANGED <<store, ghosts, transfer>>

(* ACTION StageChunk
   Chunk j arrives and matches its checksum. The replica writes it, without
   fsync.
   Go: impl/transfer.Take *)
StageChunk(j) ==
    /\ Running
    /\ stage.x # NoOffer
    /\ ~stage.synced
    /\ stage.state = "no"
    /\ j = stage.got + 1
    /\ j <= Chunks(stage.x)
    /\ last' = [a |-> "StageChunk", j |-> j]
    /\ Staging([stage EXCEPT !.got = j])

(* All chunks are written, but not the remaining files. *)
Whole == stage.x # NoOffer /\ stage.got = Chunks(stage.x) /\ stage.state = "no"

(* ACTION SyncPiece
   The replica fsyncs the chunks, which have all arrived.
   Go: impl/transfer.Step *)
SyncPiece ==
    /\ Running
    /\ Whole
    /\ ~stage.synced
    /\ last' = [a |-> "SyncPiece"]
    /\ Staging([stage EXCEPT !.synced = TRUE])

(* The chunks are durable. A switch before that could lose messages. *)
ChunksDurable == stage.synced

(* The `state` of the remaining files after StageState, which fsyncs their
   directories. *)
StateWritten == "yes"

(* ACTION StageState
   The replica durably writes the bookmarks, the checkpoint, purge.reset,
   purge.gen and an empty journal. The new data directory is now complete, but
   not in use.
   Go: impl/replica.installStep *)
StageState ==
    /\ Running
    /\ Whole
    /\ ChunksDurable
    /\ last' = [a |-> "StageState"]
    /\ Staging([stage EXCEPT !.state = StateWritten])

(* The replica may have purged or journaled further ops during the download, so
   it compares the snapshot with its state again. *)
StillNewer(x) == Newer(x)

(* ACTION CommitInstall
   The replica switches to the new data directory by replacing one record, if
   the snapshot is still newer. A purge in progress ends with the old directory.
   No bookmark changes are held, because a leader does not install.
   Go: impl/replica.install *)
CommitInstall(x) ==
    /\ Running
    /\ stage.state # "no"
    /\ x = stage.x
    /\ held = <<>>
    /\ StillNewer(x)
    /\ disk' = DataDir(x)
    /\ root' = [n |-> x.n, there |-> stage.state]
    /\ log' = Agreed(x.n)
    /\ first' = x.n
    /\ stage' = NoStage
    /\ up' = "down"
    /\ mem' = NoState
    /\ work' = NoWork
    /\ ghost_reset' = [g |-> x.g, floor |-> x.floor]
    /\ ghost_top' = Max(ghost_top, x.g)
    /\ ghost_installs' = ghost_installs + 1
    /\ last' = [a |-> "CommitInstall", x |-> x]
    /\ UNCHANGED <<common, held, ghost_owed, ghost_seqs, ghost_crashes>>

(* ACTION DropTransfer
   The replica abandons the download, because the sender has purged or withdrawn
   the snapshot, an fsync failed, or it has caught up.
   Go: impl/replica.download.abandon *)
DropTransfer ==
    /\ Running
    /\ stage.x # NoOffer
    /\ last' = [a |-> "DropTransfer"]
    /\ Staging(NoStage)

-----------------------------------------------------------------------------
(* ResetRecord's Boot, in the current data directory. *)
OpenDataDir(n) ==
    /\ root.there # "gone"
    /\ Boot(n)
    /\ UNCHANGED transfer

Crash == ProcessCrash /\ UNCHANGED transfer

(* A power loss cuts an unsynced download short. *)
LosesStaged ==
    \E got \in (IF stage.synced THEN stage.got ELSE 0) .. stage.got,
       state \in IF stage.state = "unsynced" THEN {"yes", "no"} ELSE {stage.state},
       there \in IF root.there = "unsynced" THEN {"yes", "gone"} ELSE {root.there} :
        /\ stage' = [stage EXCEPT !.got = got, !.state = state]
        /\ root' = [root EXCEPT !.there = there]

(* Data that the journal has dropped is not durable. Only a defect leads here. *)
Unsafe ==
    \/ root.there = "unsynced"
    \/ \E j \in disk.segs.synced + 1 .. Len(disk.segs.es) : disk.segs.es[j].op <= first

(* A power loss between the switch and the next boot. It can change only an
   Unsafe directory. *)
LosesInstalled ==
    /\ ~Running
    /\ Unsafe
    /\ MayLosePower
    /\ LosesCache("PowerLoss")
    /\ ghost_crashes' = ghost_crashes + 1
    /\ UNCHANGED <<log, up, mem, work, held, ghost_reset, ghost_top, ghost_owed, ghost_seqs>>

LosePower == (PowerLoss \/ SyncFails \/ LosesInstalled) /\ LosesStaged /\ UNCHANGED <<common, first, ghost_installs>>

(* All journals are lost, or the partition is re-created. No committed op or
   download remains. *)
BeginAnew ==
    /\ BeginSequence \/ Recreate
    /\ common' = <<>>
    /\ first' = 0
    /\ stage' = NoStage
    /\ UNCHANGED <<root, ghost_installs>>

(* The replica applies op n only once it is committed. *)
Applies(n) ==
    /\ Reached(n)
    /\ log[n] = common[n]
    /\ Filtered(n) \/ Materialize(n)

(* The steps of ResetRecord. Where the group has committed an op, the replica
   journals that one. Hold is left out, because a leader does not install. *)
Own ==
    /\ MayStep
    /\ \/ \E o \in Ops : Journal(o) /\ (Len(log) < Len(common) => o = common[Len(log) + 1])
       \/ Cut(Len(log) - 1)
       \/ NextOp <= Len(log) /\ Applies(NextOp)
       \/ Checkpoint(mem.applied)
       \/ \E g \in Generations : ResetFrontier(g)
       \/ UnlinkSegments
       \/ SyncSegments
       \/ ResetRecord(work.g, work.floor)
       \/ \E k \in Keys : UnlinkBookmarks(k)
       \/ SyncBookmarks
       \/ PurgeComplete(work.g)
       \/ StepFails
       \/ \E g \in Generations : RecordNotSynced(g)
       \/ RetryPurge(mem.gen)
       \/ DropFloor
       \/ Serve
    /\ UNCHANGED transfer

TransferNext ==
    \/ Own
    \/ \E o \in Ops : CommitElsewhere(o)
    \/ Compact(CompactTo)
    \/ \E x \in Offers : StageManifest(x)
    \/ \E x \in Offers : RefuseTransfer(x)
    \/ StageChunk(stage.got + 1)
    \/ SyncPiece
    \/ StageState
    \/ CommitInstall(stage.x)
    \/ DropTransfer
    \/ Crash
    \/ LosePower
    \/ BeginAnew
    \/ OpenDataDir(disk.ckpt.applied)

TransferSpec == TransferInit /\ [][TransferNext]_all

(* TypeOK for the variables that this module adds. *)
TransferTypeOK ==
    /\ IsLog(common)
    /\ first \in 0 .. Len(log)
    /\ stage.x.n \in 0 .. Len(common) /\ stage.got \in 0 .. stage.x.n
    /\ stage.synced \in BOOLEAN /\ stage.state \in {"no", "unsynced", "yes"}
    /\ root.n \in Nat /\ root.there \in {"yes", "unsynced", "gone"}
=============================================================================
