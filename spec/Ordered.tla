------------------------------- MODULE Ordered -------------------------------
(* The `ordered` purge on one replica, in detail. A purge is an op of the
   partition's log, and its op number is the boundary between two generations.
   Each durable step is an action, so a crash can fall between any two. Purge
   states the same design with fewer details; read it first.

   The log holds committed ops only, and a model may choose any op as the next
   one. OrderedGroup describes how ops are proposed and committed. The journal
   is not modelled, because a replica can always fetch a committed op again,
   from its own journal or from the leader.

   Disk says which steps are atomic. The removal of segments below the start
   offset is left out here; Advance has it. *)
EXTENDS Effects, Disk

CONSTANTS
    FirstOp,   \* the number of ops that create the partition
    Ops,       \* the ops that may be committed
    Reads      \* the reads that clients may send

VARIABLES
    log,            \* the committed ops that this replica has received
    up,             \* "down", "replay" (booted, not yet serving) or "serve"
    mem,            \* the state in memory (see Effects); NoState while down
    disk,           \* see Disk
    last,           \* the last action with its parameters
    ghost_hist,     \* the contract's state after each op, see Committed
    ghost_last,     \* the last request and reply, in the form of Partition's `last`
    ghost_top,      \* the highest generation that this replica has completed
    ghost_found,    \* the incomplete purge that the last boot found
    ghost_crashes   \* number of crashes

store  == <<log, up, mem, disk>>
ghosts == <<ghost_hist, ghost_last, ghost_top, ghost_found, ghost_crashes>>
vars   == <<store, last, ghosts>>

NoState == [applied |-> 0]

Checkpointed(m) ==
    [applied |-> m.applied, boundary |-> m.boundary, start |-> m.start, end |-> m.end,
     settled |-> m.settled]

(* A model replaces these operators to bound its state space. *)
MayGrow(o)   == TRUE
MayCrash     == TRUE
MayLosePower == MayCrash

Init ==
    /\ log = [n \in 1 .. FirstOp |-> OtherOp]
    /\ up = "down"
    /\ mem = NoState
    /\ disk = BlankDisk([Checkpointed(FreshState(FirstOp, 0, 0)) EXCEPT !.boundary = 0])
    /\ last = [a |-> "Init"]
    /\ ghost_hist = [n \in 1 .. FirstOp + 1 |-> Fresh(<<>>)]
    /\ ghost_last = [a |-> "Init", s |-> NoSession, q |-> [f |-> "none"], r |-> NoReply]
    /\ ghost_top = 0
    /\ ghost_found = "none"
    /\ ghost_crashes = 0

(* Op n is o: it is in the log already, or it commits in this step. *)
Given(n, o) ==
    IF n <= Len(log)
    THEN /\ log[n] = o
         /\ UNCHANGED <<log, ghost_hist, ghost_last>>
    ELSE /\ n = Len(log) + 1
         /\ MayGrow(o)
         /\ log' = Append(log, o)
         /\ ghost_hist' = Remember(ghost_hist, n, o)
         /\ ghost_last' = Seen(ghost_hist, n, o, ghost_last)

(* The generations that purge ops may name. *)
Generations == {o.g : o \in {x \in Ops : x.k = "purge"}}

Using  == disk.dirs[mem.gen]

(* Entry e was written by op n or an earlier one. *)
WrittenBy(e, n) == e.op <= n

(* The bookmarks as of op n. Later entries of the bookmark log are ignored until
   replay reaches their ops. *)
Loaded(entries, n) ==
    [k \in Keys |->
        LET mine == SelectSeq(entries, LAMBDA e : e.key = k /\ WrittenBy(e, n))
        IN IF mine = <<>> THEN NoBookmark
           ELSE [op |-> mine[Len(mine)].op, o |-> mine[Len(mine)].o]]

(* A boot reads the bookmarks of generation g only, and replays only the ops
   after its checkpoint. Nothing from before the purge can therefore return. *)
BookmarkLog(d, g) == d.dirs[g].bms
ReplayAfter(ckpt) == ckpt.applied

(* The state that a boot loads from disk d. *)
BootState(d) ==
    LET g == OpenedAtBoot(d)
        c == d.dirs[g].ckpt
    IN [applied |-> ReplayAfter(c), gen |-> g, boundary |-> c.boundary,
        start |-> c.start, end |-> c.end, settled |-> c.settled,
        bm |-> Loaded(BookmarkLog(d, g), c.applied)]

(* State m after replaying the log through op n. *)
RECURSIVE Replayed(_, _)
Replayed(m, n) ==
    IF m.applied >= n THEN m
    ELSE Replayed(After(m, m.applied + 1, EffectOf(m, log[m.applied + 1])), n)

(* The state as of op n, which lies between the checkpoint and the last applied
   op. *)
StateAsOf(n) == IF n = mem.applied THEN mem ELSE Replayed(BootState(disk), n)

(* The disk after op n has written its effect e, without fsync. *)
Stored(n, e) ==
    CASE e.k = "append" ->
            [disk EXCEPT !.dirs[mem.gen].segs = Keep(@, [op |-> n, base |-> e.base, n |-> e.n])]
      [] e.k = "store" ->
            [disk EXCEPT !.dirs[mem.gen].bms = Keep(@, [op |-> n, key |-> e.key, o |-> e.o])]
      [] e.k = "delete" ->
            [disk EXCEPT !.dirs[mem.gen].bms = Keep(@, [op |-> n, key |-> e.key, o |-> -1])]
      [] OTHER -> disk

Running == up # "down"

-----------------------------------------------------------------------------
(* ACTION Materialize
   The replica applies op n, which is not a purge. It validates the op against
   its current state, and appends the effect to a segment or to the bookmark
   log. It need not fsync, because replay repeats the write after a crash.
   Go: impl/replica.materialize, impl/engine/tagged.Apply *)
Materialize(n, o) ==
    /\ Running
    /\ n = mem.applied + 1
    /\ o.k # "purge"
    /\ Given(n, o)
    /\ LET e == EffectOf(mem, o)
       IN /\ mem' = After(mem, n, e)
          /\ disk' = Stored(n, e)
          /\ last' = [a |-> "Materialize", n |-> n, o |-> o, e |-> e]
    /\ UNCHANGED <<up, ghost_top, ghost_found, ghost_crashes>>

(* The state in memory while purge n is under way. The op does not count as
   applied yet, so no later op can reach the old generation's directory. *)
WhilePurging(n) == mem

(* ACTION PurgeBegin
   The replica has applied every op below n, and op n is a purge to a new
   generation g. It makes the marker "begun" durable, and applies nothing else
   until the purge is complete.
   Go: impl/engine/tagged.begin *)
PurgeBegin(n, g) ==
    /\ Running
    /\ n = mem.applied + 1
    /\ g > mem.settled
    /\ Given(n, PurgeOp(g))
    /\ disk' = WriteMarker(disk, MarkerOf("begun", g, n))
    /\ mem' = WhilePurging(n)
    /\ last' = [a |-> "PurgeBegin", n |-> n, g |-> g]
    /\ UNCHANGED <<up, ghost_top, ghost_found, ghost_crashes>>

(* Purge n has begun but is not complete, and every earlier op is applied. *)
Pending(n, g) ==
    /\ disk.marker = MarkerOf("begun", g, n)
    /\ mem.applied >= n - 1

(* ACTION PurgeSwitch
   The replica durably creates the empty directory of generation g, with a
   checkpoint at op n. Nothing writes there before the purge is complete, so
   recovery may repeat this step.
   Go: impl/engine/tagged.change *)
PurgeSwitch(n, g) ==
    /\ Running
    /\ Pending(n, g)
    /\ disk' = MakeDir(disk, g, Checkpointed(FreshState(n, g, g)))
    /\ last' = [a |-> "PurgeSwitch", n |-> n, g |-> g]
    /\ UNCHANGED <<log, up, mem, ghosts>>

(* PurgeSwitch has created the directory for the purge at op n. *)
Switched(n, g) == g \in Directories(disk) /\ disk.dirs[g].ckpt.applied = n

(* ACTION PurgeComplete
   The replica makes the marker "complete" durable and switches to the new
   directory. This one write replaces messages and bookmarks together. It must
   follow PurgeSwitch, because a boot opens the directory that the marker names.
   Go: impl/engine/tagged.complete *)
PurgeComplete(n, g) ==
    /\ Running
    /\ Pending(n, g)
    /\ Switched(n, g)
    /\ disk' = WriteMarker(disk, MarkerOf("complete", g, n))
    /\ mem' = FreshState(Max(n, mem.applied), g, g)
    /\ ghost_top' = Max(g, ghost_top)
    /\ ghost_found' = "none"
    /\ last' = [a |-> "PurgeComplete", n |-> n, g |-> g]
    /\ UNCHANGED <<log, up, ghost_hist, ghost_last, ghost_crashes>>

(* ACTION PurgeDuplicate
   Op n repeats a purge whose generation is already settled. It has no effect,
   so a retry cannot delete the messages that arrived after the first attempt.
   Go: impl/replica.applyPurge *)
PurgeDuplicate(n, g) ==
    /\ Running
    /\ n = mem.applied + 1
    /\ g <= mem.settled
    /\ Given(n, PurgeOp(g))
    /\ mem' = [mem EXCEPT !.applied = n]
    /\ last' = [a |-> "PurgeDuplicate", n |-> n, g |-> g]
    /\ UNCHANGED <<up, disk, ghost_top, ghost_found, ghost_crashes>>

(* The number of entries that ops up to n wrote. An fsync for op n makes at
   least these durable. *)
Covered(entries, n) == Cardinality({j \in DOMAIN entries : entries[j].op <= n})

(* The number of durable segment entries after an fsync for op n. *)
SegsSyncedFor(n) == Max(Using.segsSynced, Covered(Using.segs, n))

(* ACTION Checkpoint
   The replica fsyncs its segments and bookmark log through op n, and then
   durably records its state as of that op. Replay starts after n from now on,
   so the record must not precede the fsyncs.
   Go: impl/engine/tagged.Checkpoint *)
Checkpoint(n) ==
    /\ Running
    /\ n > Using.ckpt.applied
    /\ n <= mem.applied
    /\ disk' = [disk EXCEPT
            !.dirs[mem.gen].ckpt = Checkpointed(StateAsOf(n)),
            !.dirs[mem.gen].segsSynced = SegsSyncedFor(n),
            !.dirs[mem.gen].bmsSynced = Max(@, Covered(Using.bms, n))]
    /\ last' = [a |-> "Checkpoint", n |-> n]
    /\ UNCHANGED <<log, up, mem, ghosts>>

(* ACTION Reclaim
   The replica removes the directory of an old generation, without fsync. Once
   the marker is complete no boot reads that directory, so a removal may fail or
   be undone.
   Go: impl/engine/tagged.Reclaim *)
Reclaim(g) ==
    /\ Running
    /\ disk.marker.st = "complete"
    /\ g \in Directories(disk)
    /\ g < disk.marker.g
    /\ disk' = RemoveDir(disk, g)
    /\ last' = [a |-> "Reclaim", g |-> g]
    /\ UNCHANGED <<log, up, mem, ghosts>>

(* Whether appends wait in a buffer of the process, or for a database. A model
   may replace it. *)
Buffered == FALSE

(* The process stops and leaves disk d. *)
CrashLeaving(d) ==
    /\ Running
    /\ MayCrash
    /\ up' = "down"
    /\ mem' = NoState
    /\ disk' = d
    /\ ghost_crashes' = ghost_crashes + 1
    /\ ghost_found' = "none"
    /\ last' = [a |-> "ProcessCrash"]
    /\ UNCHANGED <<log, ghost_hist, ghost_last, ghost_top>>

(* ACTION ProcessCrash
   The process dies and loses its memory. The operating system keeps every
   write, synced or not. If writes are Buffered, the process may also lose any
   that it has not synced. *)
ProcessCrash ==
    \E d \in IF Buffered THEN {Truncated(disk, s, b) : s \in SegsLeft(disk), b \in BookmarksLeft(disk)}
             ELSE {disk} :
        CrashLeaving(d)

(* A power loss that leaves marker m, s segment entries and b bookmark entries,
   and brings back the removed directories in `back`. *)
PowerLossLeaving(m, s, b, back) ==
    /\ MayLosePower
    /\ disk' = AfterPowerLoss(disk, m, s, b, back)
    /\ up' = "down"
    /\ mem' = NoState
    /\ ghost_crashes' = ghost_crashes + 1
    /\ ghost_found' = "none"
    /\ last' = [a |-> "PowerLoss", m |-> m, s |-> s, b |-> b, back |-> back]
    /\ UNCHANGED <<log, ghost_hist, ghost_last, ghost_top>>

(* ACTION PowerLoss
   The machine loses its memory, and any part of what was not synced. *)
PowerLoss ==
    \E m \in MarkersLeft(disk), s \in SegsLeft(disk), b \in BookmarksLeft(disk),
       back \in SUBSET disk.gone :
        PowerLossLeaving(m, s, b, back)

(* ACTION Boot
   The replica opens the generation that the marker selects, and loads its
   checkpoint of op n. It answers no reads yet, because that state may be older
   than what it has shown before.
   Go: impl/engine/tagged.Open *)
Boot(n, g) ==
    /\ ~Running
    /\ g = OpenedAtBoot(disk)
    /\ n = BootState(disk).applied
    /\ up' = "replay"
    /\ mem' = BootState(disk)
    /\ ghost_found' = IF disk.marker.st # "begun" THEN "none"
                      ELSE IF disk.marker.g \in Directories(disk) THEN "switched" ELSE "begun"
    /\ last' = [a |-> "Boot", n |-> n, g |-> g, m |-> disk.marker]
    /\ UNCHANGED <<log, disk, ghost_hist, ghost_last, ghost_top, ghost_crashes>>

(* ACTION Serve
   Replay has reached the highest op of which the disk holds any trace, so the
   replica may answer reads again.
   Go: impl/replica.checkServing *)
Serve ==
    /\ up = "replay"
    /\ mem.applied >= Front(disk)
    /\ up' = "serve"
    /\ last' = [a |-> "Serve"]
    /\ UNCHANGED <<log, mem, disk, ghosts>>

(* ACTION Answer
   The replica answers read q. It must have applied every committed op, so that
   the reply is linearizable.
   Go: impl/replica.served *)
Answer(q) ==
    /\ up = "serve"
    /\ mem.applied = Len(log)
    /\ LET r == Do(AsContract(mem, Using.segs), q).r
       IN /\ last' = [a |-> "Answer", q |-> q, r |-> r]
          /\ ghost_last' = [a |-> CASE q.f = "poll" -> "Poll"
                                    [] q.f = "get"  -> "GetBookmark"
                                    [] q.f = "list" -> "ListOffsets",
                            s |-> NoSession, q |-> q, r |-> r]
    /\ UNCHANGED <<store, ghost_hist, ghost_top, ghost_found, ghost_crashes>>

NextOp == mem.applied + 1

(* TLC reports an action by its name only if its quantifiers range over
   constants, so the other parameters are computed. A checkpoint of an earlier
   op needs no case of its own: it equals one that was taken when that op was
   the last. *)
Next ==
    \/ \E o \in Ops : Materialize(NextOp, o)
    \/ \E g \in Generations : PurgeBegin(NextOp, g)
    \/ PurgeSwitch(disk.marker.p, disk.marker.g)
    \/ PurgeComplete(disk.marker.p, disk.marker.g)
    \/ \E g \in Generations : PurgeDuplicate(NextOp, g)
    \/ Checkpoint(mem.applied)
    \/ \E g \in Generations \cup {0} : Reclaim(g)
    \/ ProcessCrash
    \/ PowerLoss
    \/ Boot(BootState(disk).applied, OpenedAtBoot(disk))
    \/ Serve
    \/ \E q \in Reads : Answer(q)

Spec == Init /\ [][Next]_vars
=============================================================================
