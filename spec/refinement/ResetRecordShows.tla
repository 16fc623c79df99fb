--------------------------- MODULE ResetRecordShows ---------------------------
(* The named properties for one replica of ResetRecord. Properties assumes that
   a purge is an op of the shared log. Here a generation starts at the floor
   that this replica chose when it first reset it, so the properties are
   restated against that floor. *)
EXTENDS ResetRecord

(* The state that the ops above the floor should have left, as of op n. *)
RECURSIVE Carried(_, _)
Carried(m, n) ==
    IF m.applied >= n THEN m
    ELSE Carried(After(m, m.applied + 1, EffectOf(m, log[m.applied + 1])), n)

Truth(n) == Carried(FreshState(ghost_reset.floor, ghost_reset.g, ghost_reset.g), n)

(* The messages of the ops above a floor and up to n. Above pairs them with their
   offsets. *)
RECURSIVE PayloadsAbove(_, _)
PayloadsAbove(floor, n) ==
    IF n <= floor THEN <<>>
    ELSE PayloadsAbove(floor, n - 1) \o IF log[n].k = "append" THEN [j \in 1 .. log[n].n |-> n] ELSE <<>>

Above(floor, n) == LET msgs == PayloadsAbove(floor, n) IN {<<j - 1, msgs[j]>> : j \in DOMAIN msgs}

Fresh1(n) == Above(ghost_reset.floor, n)

Shown  == Readable(disk.segs.es, mem.applied, mem.start)
Stable == Readable(SubSeq(disk.segs.es, 1, disk.segs.synced), Len(log), 0)

(* The bookmarks in use; there are none during a cleanup. *)
Used == {k \in Keys : mem.bm[k].o # -1}

(* The messages and the purge record of a serving replica belong to one
   generation. NoResurrectedBookmark covers the bookmarks. *)
HistoryAgreement ==
    up = "serve" /\ ~Resetting =>
        /\ mem.gen = ghost_reset.g
        /\ \A x \in Shown : x[2] > ghost_reset.floor

(* A replica that has applied a purge never shows an older message. *)
NoResurrectedMessage == up = "serve" /\ ~Resetting => \A x \in Shown : x[2] > ghost_reset.floor

(* A bookmark is never visible outside the generation in which it was stored. *)
NoResurrectedBookmark ==
    Running /\ ~Resetting => \A k \in Used : mem.bm[k].op > ghost_reset.floor

(* Neither a retry nor recovery removes a message above the floor. NoHiddenFresh
   covers messages that a stale floor hides from the start. *)
NoFreshLoss ==
    disk.ckpt.resetting <= disk.reset.g /\ disk.reset.g = ghost_reset.g =>
        Above(IF KeepFloor THEN Max(ghost_reset.floor, disk.reset.floor) ELSE ghost_reset.floor,
              disk.ckpt.applied) \subseteq Stable

(* The replica shows every message above its floor that it has applied, unless a
   deletion has removed it. *)
NoHiddenFresh ==
    up = "serve" /\ ~Resetting => \A x \in Fresh1(mem.applied) \ Shown : x[1] < Truth(mem.applied).start

(* Once its reset is durable and in force, a purge keeps its floor however often
   it is retried. *)
RetryIdempotent ==
    [][ Running /\ mem.gen = disk.reset.g /\ disk'.reset.g = disk.reset.g =>
            \/ disk'.reset = disk.reset
            \/ last'.a = "DropFloor" ]_<<disk, last>>

(* The applied generation never falls, and never exceeds the one that was reset. *)
GenerationMonotone ==
    /\ KnownDone >= ghost_top
    /\ KnownDone <= KnownReset.g
    /\ Running => mem.settled <= KnownDone /\ mem.gen <= KnownReset.g

(* A purge is recorded as complete only when no older bookmark or message can
   return, provided that each fsync did what it reported. NoResurrectedBookmark
   covers the other case. A later purge may have begun and failed in between. Its
   reset record may then be visible, and its unlinks of newer messages not durable. *)
CompletionLast ==
    [][ last'.a = "PurgeComplete" =>
            /\ disk'.done = mem.gen
            /\ disk'.done <= disk.reset.g
            /\ \/ disk.segsBack = <<>> \/ disk.segsLost
               \/ Resetting /\ \A i \in DOMAIN disk.segsBack : disk.segsBack[i].op > mem.boundary
            /\ \A k \in Keys : disk.files[k].es = <<>> /\ (disk.back[k] = <<>> \/ k \in disk.lost)
      ]_<<disk, last>>

(* A failed step leaves the generation and the records unchanged. *)
NoErrorNoAdvance ==
    [][ last'.a = "StepFails" => UNCHANGED <<disk, mem>> ]_<<store, last>>

(* Ops are filtered by the floor that the purge chose, or by its later value in
   the record. *)
BoundaryScope == Running /\ ~mem.orphan => mem.boundary \in {ghost_reset.floor, disk.reset.floor}

(* Records of an older incarnation have no effect: there is no generation or
   floor before this one's first reset. *)
IncarnationIsolation == Running /\ ~mem.orphan /\ ghost_reset.g = 0 => mem.gen = 0 /\ mem.boundary = 0

(* Bookmark changes that are held during a cleanup wait in order until each is
   proposed. *)
HeldCommits == held = ghost_owed

(* A bookmark of the current generation lies below the end offset. *)
BookmarkBound ==
    up = "serve" /\ ~Resetting =>
        \A k \in Used : mem.bm[k].op > ghost_reset.floor => mem.bm[k].o < mem.end

(* The bookmark is the result of this generation's stores, except the filtered
   ones. *)
NextContract ==
    up = "serve" /\ ~Resetting =>
        LET floor == Max(ghost_reset.floor, mem.boundary)
            truth == Carried(FreshState(floor, ghost_reset.g, ghost_reset.g), mem.applied)
        IN \A k \in Keys : mem.bm[k].o = truth.bm[k].o

(* The contract's state after the ops above the floor and up to op n. *)
RECURSIVE Promised(_)
Promised(n) ==
    IF n <= ghost_reset.floor THEN [Fresh(<<>>) EXCEPT !.gen = ghost_reset.g, !.settled = mem.settled]
    ELSE Upon(Promised(n - 1), n, log[n]).c

(* A new floor covers every applied op, and none that is journaled later. A view that
   omits `last` must include this formula. *)
NewFloorExact == last.a = "ResetFrontier" => work.floor \in mem.applied .. Len(log)

(* A serving replica has exactly the state that the ops above its floor promise. *)
Exact ==
    /\ up = "serve" /\ ~Resetting => HoldsExactly(mem, disk.segs.es, Promised(mem.applied))
    /\ NewFloorExact

ContinuePurge ==
    \/ UnlinkSegments \/ SyncSegments \/ ResetRecord(work.g, work.floor)
    \/ (\E k \in Keys : UnlinkBookmarks(k)) \/ SyncBookmarks
    \/ PurgeComplete(work.g) /\ work' = NoWork /\ ~Pending'

(* The next step of a boot, a purge, replay or a held request is possible, and
   has its effect. *)
CanCatchUp ==
    CASE ~Running -> ENABLED (Boot(disk.ckpt.applied) /\ Running')
      [] Running /\ mem.orphan -> ENABLED (DropFloor /\ ~mem'.orphan)
      [] OTHER ->
            IF work.step # "none" THEN ENABLED (ContinuePurge /\ store' # store)
            ELSE IF Resetting THEN \E g \in Generations : ENABLED (ResetFrontier(g) /\ work' # work)
            ELSE IF Pending THEN ENABLED (RetryPurge(mem.gen) /\ work' # work)
            ELSE IF NextOp <= Len(log) THEN ENABLED ((Filtered(NextOp) \/ Materialize(NextOp)) /\ mem'.applied = NextOp)
            ELSE IF up # "serve" THEN ENABLED (Serve /\ up' = "serve")
            ELSE held # <<>> => ENABLED (Release /\ log' = Append(log, Head(held)))

\* The words in which a counterexample reports these expressions.
\* REFERENCE ghost_reset.floor    the floor of the last purge
\* REFERENCE ghost_reset.g        the generation of the last purge
\* TERM mem.gen                   the replica's generation
\* TERM mem.boundary              the floor that the replica uses
\* TERM mem.end                   the replica's end offset
\* TERM mem.bm[k].o               the bookmark of {k} (-1: none)
\* TERM mem.bm[k].op              the op that stored the bookmark of {k}
\* REFERENCE truth.bm[k].o        the result of the ops above the floor
\* TERM x[2]                      the op of the message at offset {x[1]}
\* TERM Stable                    the set of <<offset, op>> that is durable
\* TERM x[1]                      the offset of m{x[2]}, which the replica does not show,
\* TERM Truth(mem.applied).start  the start offset that the deletions give
\* TERM KnownDone                 the generation that the replica records as complete
\* REFERENCE ghost_top            the last generation that it completed
\* TERM held                      the list of held bookmark changes
\* REFERENCE ghost_owed           those whose clients wait
=============================================================================
