--------------------------- MODULE ResetRecordState ---------------------------
(* The state of one `reset-record` replica: its journal, memory and disk, and
   what a boot or a power loss makes of them. ResetRecord has the actions. *)
EXTENDS Effects, TLC

CONSTANTS
    Ops,           \* the ops that may enter the journal
    Generations,   \* the purge intents that the replica may learn
    Tagged,        \* variant: each bookmark names its generation
    KeepFloor,     \* variant: the floor is kept when op numbers restart
    RetrySync      \* variant: a failed fsync is retried without a reboot

(* A purge restarts the offsets in this design. In Advance they continue. *)
ASSUME Numbering = "restart"

(* This module has no table of sessions; OrderedGroup has one. *)
ASSUME Sessions = {} /\ TableSize = 0

VARIABLES
    log,            \* the journal
    up,             \* "down", "replay" (booted, not yet serving) or "serve"
    mem,            \* the state in memory (see Effects); NoState while down
    work,           \* the purge in progress: its step, generation and floor
    held,           \* the bookmark changes that wait for the cleanup, in order
    disk,           \* see BlankDisk
    last,           \* the last action with its parameters
    ghost_reset,    \* [g, floor]: the floor of generation g at its first reset
    ghost_top,      \* highest generation that this replica completed
    ghost_owed,     \* the held changes whose clients wait for a reply
    ghost_seqs,     \* how often op numbers have restarted
    ghost_crashes

store  == <<log, up, mem, work, held, disk>>
ghosts == <<ghost_reset, ghost_top, ghost_owed, ghost_seqs, ghost_crashes>>
vars   == <<store, last, ghosts>>

NoState == [applied |-> 0]
NoWork  == [step |-> "none", g |-> 0, floor |-> 0]
NoMarks == [k \in Keys |-> NoBookmark]
NoFile  == [es |-> <<>>, synced |-> 0]
NoUndo  == [k |-> "none"]

(* `ckpt` is the checkpoint; its field `resetting` names a generation whose
   reset has begun. `segs` and the bookmark `files` are append-only, and their
   first `synced` entries are durable. `segsBack` and `back` hold what an
   unsynced unlink has removed. `segsLost` and `lost` mark unlinks that a failed
   fsync has dropped, so that a later fsync of the directory does not make them
   durable. `reset` and `done` are the records purge.reset and purge.gen. `undo`
   is the old value of the one record whose rename is not yet synced. *)
BlankDisk ==
    [ckpt |-> [applied |-> 0, start |-> 0, end |-> 0, resetting |-> 0],
     segs |-> NoFile, files |-> [k \in Keys |-> NoFile],
     segsBack |-> <<>>, back |-> [k \in Keys |-> <<>>], segsLost |-> FALSE, lost |-> {},
     reset |-> [g |-> 0, floor |-> 0], done |-> 0, undo |-> NoUndo]

(* A model replaces these operators to bound its state space. *)
MayJournal(o) == TRUE
MayHold       == TRUE
MayFail       == TRUE
MayFailSync   == TRUE
MayCrash      == TRUE
MayLosePower  == MayCrash
MayBegin      == TRUE
MayRecreate   == FALSE
MayCut        == FALSE   \* Foreign would mistake a truncated journal for restarted op
                         \* numbers

Init ==
    /\ log = <<>>
    /\ up = "down"
    /\ mem = NoState
    /\ work = NoWork
    /\ held = <<>>
    /\ disk = BlankDisk
    /\ last = [a |-> "Init"]
    /\ ghost_reset = [g |-> 0, floor |-> 0]
    /\ ghost_top = 0
    /\ ghost_owed = <<>>
    /\ ghost_seqs = 0
    /\ ghost_crashes = 0

Running == up # "down"

(* The values of the records that are certainly durable. *)
KnownReset == IF disk.undo.k = "reset" THEN disk.undo.v ELSE disk.reset
KnownDone  == IF disk.undo.k = "done" THEN disk.undo.v ELSE disk.done

(* The messages are reset but the bookmarks are not yet cleaned up: in memory,
   and on disk. *)
Pending        == Running /\ mem.gen > mem.settled
PendingOnDisk  == disk.reset.g > disk.done

(* A reset has begun, and may have destroyed messages. *)
Resetting ==
    \/ disk.ckpt.resetting > (IF Running THEN mem.gen ELSE disk.reset.g)
    \/ work.step \in {"reset", "unlinked", "empty"}

LastOpOf(f) == IF f.es = <<>> THEN 0 ELSE f.es[Len(f.es)].op
Added(f, e) == IF e.op <= LastOpOf(f) THEN f ELSE [f EXCEPT !.es = Append(@, e)]

(* File f after an fsync that covers at least the ops up to n. *)
SyncedTo(f, n) ==
    [f EXCEPT !.synced = Max(@, Cardinality({j \in DOMAIN f.es : f.es[j].op <= n}))]

Front(d) ==
    LET seen == {d.ckpt.applied, LastOpOf(d.segs)} \cup {LastOpOf(d.files[k]) : k \in Keys}
    IN CHOOSE x \in seen : \A y \in seen : y <= x

(* The bookmarks that a boot loads, as of op n. *)
Loaded(d, n) ==
    [k \in Keys |->
        LET mine == SelectSeq(d.files[k].es, LAMBDA e : e.op <= n /\ (~Tagged \/ e.g = d.reset.g))
        IN IF mine = <<>> THEN NoBookmark
           ELSE [op |-> mine[Len(mine)].op, o |-> mine[Len(mine)].o]]

(* The segment entries that agree with the checkpoint: those below its end, and
   those of later ops. A boot truncates the others. *)
Fitting(d) ==
    LET fit == SelectSeq(d.segs.es, LAMBDA e : e.base < d.ckpt.end \/ e.op > d.ckpt.applied)
    IN [es |-> fit, synced |-> Min(d.segs.synced, Len(fit))]

-----------------------------------------------------------------------------
(* The journal is shorter than the floor, so op numbers have restarted since the
   purge. A trace, whose journal may also lose unsynced ops, reports that by
   BeginSequence. *)
Foreign(d) == Len(log) < d.reset.floor

(* A boot restores the floor, so that replay skips the purged ops. *)
StoredFloor(d) == d.reset.floor

(* The state that a boot loads from disk d. *)
BootStateOf(d) ==
    [applied |-> d.ckpt.applied, gen |-> d.reset.g, boundary |-> StoredFloor(d),
     start |-> d.ckpt.start, end |-> d.ckpt.end, settled |-> d.done,
     bm |-> IF d.reset.g > d.done THEN NoMarks ELSE Loaded(d, d.ckpt.applied),
     orphan |-> ~KeepFloor /\ Foreign(d)]

(* State m after replaying the journal through op n. *)
RECURSIVE Replayed(_, _)
Replayed(m, n) ==
    IF m.applied >= n THEN m
    ELSE LET x == m.applied + 1
         IN Replayed(IF x <= m.boundary THEN [m EXCEPT !.applied = x]
                     ELSE After(m, x, EffectOf(m, log[x])), n)

StateAsOf(n) == IF n = mem.applied THEN mem ELSE Replayed(BootStateOf(disk), n)

-----------------------------------------------------------------------------
(* Writing a record fsyncs the records' directory, and so any earlier record. *)
Durable(d) == [d EXCEPT !.undo = NoUndo]

(* What a power loss may leave of file f, or of the contents b that an unlink
   removed. *)
Left(f, b) ==
    {[es |-> SubSeq(f.es, 1, n), synced |-> n] : n \in f.synced .. Len(f.es)}
        \cup (IF b = <<>> THEN {} ELSE {[es |-> b, synced |-> Len(b)]})

(* Disk d with its unsynced record undone. *)
Undone(d) ==
    Durable(CASE d.undo.k = "none"  -> d
              [] d.undo.k = "ckpt"  -> [d EXCEPT !.ckpt = d.undo.v]
              [] d.undo.k = "reset" -> [d EXCEPT !.reset = d.undo.v]
              [] d.undo.k = "done"  -> [d EXCEPT !.done = d.undo.v])

(* A power loss leaves the records of d, the segments s and the bookmark files
   f. *)
Leaving(a, d, s, f) ==
    /\ disk' = [d EXCEPT !.segs = s, !.segsBack = <<>>, !.segsLost = FALSE,
                         !.files = f, !.back = [k \in Keys |-> <<>>], !.lost = {}]
    /\ last' = [a |-> a, segs |-> Len(s.es), files |-> f]

(* Memory is lost. The clients of held changes get no reply. *)
Stops ==
    /\ up' = "down"
    /\ mem' = NoState
    /\ work' = NoWork
    /\ held' = <<>>
    /\ ghost_owed' = <<>>
    /\ ghost_crashes' = ghost_crashes + 1

(* Whether appends to segments wait in a buffer of the process. A model may
   replace it. *)
Buffered == FALSE

(* The process stops and leaves s segment entries. *)
CrashLeaving(s) ==
    /\ Running
    /\ MayCrash
    /\ Stops
    /\ disk' = [disk EXCEPT !.segs.es = SubSeq(@, 1, s)]
    /\ last' = [a |-> "ProcessCrash"]
    /\ UNCHANGED <<log, ghost_reset, ghost_top, ghost_seqs>>

-----------------------------------------------------------------------------
TypeOK ==
    /\ IsLog(log) /\ IsLog(held)
    /\ up \in {"down", "replay", "serve"}
    /\ Running => IsState(mem, Len(log)) /\ mem.orphan \in BOOLEAN
    /\ work.step \in {"none", "reset", "unlinked", "empty", "clean", "cleaned"}
    /\ {work.g, disk.ckpt.resetting, disk.reset.g, disk.done} \subseteq Generations \cup {0}
    /\ work.floor \in Nat /\ disk.reset.floor \in Nat
    /\ IsCheckpoint(disk.ckpt, Len(log))
    /\ IsSegments(disk.segs.es, Len(log))
    /\ disk.segs.synced \in 0 .. Len(disk.segs.es)
    /\ \A k \in Keys :
        LET f == disk.files[k]
        IN f.synced \in 0 .. Len(f.es) /\ \A j \in DOMAIN f.es : IsBookmark(f.es[j], Len(log))
    /\ disk.segsLost \in BOOLEAN /\ disk.lost \subseteq Keys
    /\ disk.undo.k \in {"none", "ckpt", "reset", "done"}

\* A view may omit what only describes the latest step.
\* LABEL last
=============================================================================
