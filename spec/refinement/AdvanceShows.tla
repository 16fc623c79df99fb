----------------------------- MODULE AdvanceShows -----------------------------
(* The named properties for the one replica of Advance. There is only one
   generation, so the properties about generations are restated for the start
   offset. *)
EXTENDS Advance

Replicas == {1}
One(x)   == [r \in Replicas |-> x]
Truth    == ghost_hist[mem.applied + 1]
Messages == {<<Truth.start + j - 1, Truth.msgs[j].p>> : j \in DOMAIN Truth.msgs}
Visible  == Readable(There, mem.applied, mem.start)
Entries(s) == {s[i] : i \in DOMAIN s}

P == INSTANCE Properties WITH
    Owners   <- Keys,
    Callers  <- Sessions,
    truth    <- ghost_hist,
    did      <- last.a,
    running  <- One(Running),
    serving  <- One(up = "serve"),
    applied  <- One(mem.applied),
    gen      <- One(0),
    boundary <- One(0),
    start    <- One(mem.start),
    end      <- One(mem.end),
    top      <- One(0),
    bm       <- One(mem.bm),
    msgs     <- One(Visible),
    seen     <- One([s \in Sessions |-> -1]),
    marker   <- One([st |-> "none", g |-> 0, p |-> 0]),
    dirs     <- One({}),
    safe     <- One(Readable(SubSeq(disk.segs, 1, disk.synced), Len(log), 0)),
    safeAt   <- One(disk.ckpt.applied),
    marks    <- One(Entries(disk.bms))

HistoryAgreement     == P!HistoryAgreement
NoHiddenFresh        == P!NoHiddenFresh
CommittedOnlyDurable == P!CommittedOnlyDurable
BookmarkBound        == P!BookmarkBound
NextContract         == P!NextContract
NoLateProgress       == P!NoLateProgress
EarliestIsStart      == P!EarliestIsStart
CommittedPrefixSafe  == P!CommittedPrefixSafe

(* The start offset in replies never falls. *)
StartMonotone ==
    [][ ghost_shown.start <= ghost_shown'.start ]_ghost_shown

(* The end offset in replies never falls. *)
LatestMonotone ==
    [][ ghost_shown.end <= ghost_shown'.end ]_ghost_shown

(* No deletion, removal or recovery loses a message at or above the start
   offset. *)
NoFreshLoss == up = "serve" => Messages \subseteq Visible

(* No message below the start offset is readable, even if its removal is late or
   undone. *)
NoResurrectedMessage == up = "serve" => \A x \in Visible : x[1] >= Truth.start

(* A bookmark that was deleted is not used again. *)
NoResurrectedBookmark == Running => \A k \in Keys : mem.bm[k].o # -1 => Truth.bm[k] # -1

(* Each readable offset holds the message that the log put there. *)
OffsetUnique == up = "serve" => Visible \subseteq Messages

(* A deletion up to an offset at or below the start changes nothing. *)
RetryIdempotent ==
    [][ last'.a = "Materialize" /\ last'.o.k = "advance" /\ last'.o.o >= 0 /\ last'.o.o <= mem.start =>
            mem'.start = mem.start /\ mem'.end = mem.end ]_<<mem, last>>

(* The replica has exactly the contract's state as of its applied op. *)
Exact == Running => HoldsExactly(mem, There, Truth)

CatchUp ==
    \/ Boot(disk.ckpt.applied)
    \/ Serve
    \/ mem.applied < Len(log) /\ Materialize(mem.applied + 1, log[mem.applied + 1])

(* Until the replica serves the whole log, a step of CatchUp changes its state. *)
CanCatchUp == (up = "serve" /\ mem.applied = Len(log)) \/ ENABLED (CatchUp /\ store' # store)

\* The words in which a counterexample reports these expressions.
\* TERM Visible            the set of <<offset, op>> that the replica shows
\* REFERENCE Messages      the contract's messages
\* TERM ghost_shown.start  the start offset in replies
\* TERM ghost_shown.end    the end offset in replies
\* REFERENCE Truth.start   the contract's start offset
\* REFERENCE Truth.bm[k]   the contract's bookmark of {k}, of which the replica has one, (-1: none)
\* TERM x[1]               the offset of m{x[2]}, which the replica shows,
=============================================================================
