----------------------------- MODULE SIMTransfer -----------------------------
(* The behaviours of Transfer that can be replayed on the implementation.
   Besides the choices of SIMOrdered, this module makes these:
   - A snapshot holds only the newest bookmark of each key.
   - Creating a data directory fsyncs its parent, so no earlier removal there
     can be undone.
   - What a power loss leaves of a chunk is durable.
   - A replica ignores other offers during a download.
   - A download that is abandoned before its op is reached looks for a staged
     directory once more.

   It has more reads than MCTransfer, and also offers older snapshots. *)
EXTENDS MCTransfer, InPlaceDriven

VARIABLES
    undoable,   \* directories, or in place ops, whose removal a power loss can undo
    kept        \* chunks that are durable before SyncPiece

SimCovered(entries, n) ==
    IF entries = <<>> THEN 0
    ELSE IF "base" \in DOMAIN entries[1] /\ entries[1].op > n THEN 0   \* no segment file is in use yet
    ELSE Len(entries)

(* Adds entry e to table b, which holds the newest entry of each key in op
   order. *)
InTable(b, e) ==
    LET rest == SelectSeq(b, LAMBDA x : x.key # e.key)
    IN IF e.o = -1 THEN rest ELSE Append(rest, e)

RECURSIVE Table(_)
Table(b) == IF b = <<>> THEN <<>> ELSE InTable(Table(SubSeq(b, 1, Len(b) - 1)), b[Len(b)])

SimOffered(n) == [peers[n + 1] EXCEPT !.bms = Table(@)]

SimReads ==
    MCReads \cup {[f |-> "get", key |-> k1],
                  [f |-> "list", which |-> "earliest", t |-> 0],
                  [f |-> "list", which |-> "latest", t |-> 0]}

(* The chunks that are durable when chunk j arrives. *)
SimSafe(j) == 0

SimInit == TransferInit /\ undoable = {} /\ kept = 0

Drivable ==
    /\ InPlace => CleanupDrivable
    /\ (Apart /\ up = "replay" /\ MayRead /\ mem.applied >= Front(disk)) =>
        last'.a \in {"Serve", "ProcessCrash", "PowerLoss"}
    /\ last'.a = "Reclaim" => \A g \in Directories(disk) : last'.g <= g
    /\ last'.a = "PowerLoss" => last'.back \subseteq undoable /\ stage'.got >= kept
    /\ last'.a = "RefuseTransfer" => stage = NoStage

(* The request for the implementation, and the state that it must show. *)
SimShown == WithVariant(
    [log |-> log, up |-> up, mem |-> mem, disk |-> disk, undoable |-> undoable, journal |-> journal,
     root |-> root, stage |-> stage, kept |-> kept])

(* For MCReplayWeights: a purge would remove something. *)
HasMessages == LET m == peers[Len(peers)].m IN m.start < m.end

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext ==
    /\ Taken
    /\ \/ TransferNext
       \/ \E n \in Numbers : RefuseTransfer(n)
    /\ Drivable
    /\ undoable' = IF InPlace THEN UndoableInPlace(undoable) ELSE
        CASE last'.a = "Reclaim" -> undoable \cup {last'.g}
          [] last'.a \in {"PurgeBegin", "PurgeSwitch", "PurgeComplete", "PowerLoss", "Boot", "CommitInstall"} -> {}
          [] last'.a = "StageManifest" /\ root.n = 0 -> {}
          [] last'.a = "DropTransfer" /\ root.n = 0 /\ Newer(stage.n) -> {}
          [] OTHER -> undoable
    /\ kept' =
        CASE stage'.n = 0 \/ stage'.synced -> 0
          [] last'.a = "PowerLoss" -> stage'.got
          [] last'.a = "StageChunk" -> Max(kept, SimSafe(last'.j))
          [] OTHER -> kept

SimSpec == SimInit /\ [][SimNext]_<<all, undoable, kept>>

(* The view omits the number of crashes, so there may be any number. *)
SimView == <<store, transfer, ghost_installs, undoable, kept, Finishing>>

(* For models with a defect, the behaviours in which it does harm: the replica
   had a boundary, a transferred bookmark lies below the end offset, and the
   replica had applied the ops that it loses. *)
LedOps == IF BoundaryNotRebased THEN MCOps \cup {PurgeOp(2)} ELSE MCOps
Led ==
    last'.a = "CommitInstall" =>
        /\ BoundaryNotRebased => mem.boundary > 0
        /\ OldGenerationBookmarksTransferred => Offered(last'.n).m.end > 0
        /\ OlderOfferAccepted => last'.n < mem.applied

(* For witnesses: a leader proposes each purge once. *)
LedShowing == (last'.a = "CommitElsewhere" /\ last'.o.k = "purge") => last'.o \notin {log[n] : n \in DOMAIN log}
=============================================================================
