----------------------------- MODULE OrderedShows -----------------------------
(* The named properties for the one replica of Ordered, and its refinement of
   Partition. *)
EXTENDS Ordered

CONSTANT Asked   \* every request that clients may have sent

Replicas == {1}
One(x)   == [r \in Replicas |-> x]
Opened   == disk.dirs[OpenedAtBoot(disk)]
Entries(s) == {s[i] : i \in DOMAIN s}

(* In place, the messages of the checkpoint are doomed once a purge has begun. That
   purge takes effect with PurgeSwitch, after which a boot starts at its op. *)
Begun  == InPlace /\ disk.marker.st = "begun"
SafeAt == IF Begun THEN Max(disk.marker.p, Opened.ckpt.applied) ELSE Opened.ckpt.applied
Marker == IF Begun /\ Switched(disk.marker.p, disk.marker.g) THEN [disk.marker EXCEPT !.st = "complete"]
          ELSE disk.marker

P == INSTANCE Properties WITH
    Owners   <- Keys,
    Callers  <- Sessions,
    truth    <- ghost_hist,
    did      <- last.a,
    running  <- One(Running),
    serving  <- One(up = "serve" /\ MayRead),
    applied  <- One(mem.applied),
    gen      <- One(mem.gen),
    boundary <- One(mem.boundary),
    start    <- One(mem.start),
    end      <- One(mem.end),
    top      <- One(ghost_top),
    bm       <- One(mem.bm),
    msgs     <- One(Readable(Using.segs, mem.applied, mem.start)),
    seen     <- One([s \in Sessions |-> -1]),
    marker   <- One(Marker),
    dirs     <- One({[g |-> g, applied |-> disk.dirs[g].ckpt.applied] : g \in Directories(disk)}),
    safe     <- One(Readable(SubSeq(Opened.segs, 1, Opened.segsSynced), Len(log), 0)),
    safeAt   <- One(SafeAt),
    marks    <- One(Entries(Opened.bms))

HistoryAgreement      == P!HistoryAgreement
NoResurrectedMessage  == P!NoResurrectedMessage
NoResurrectedBookmark == P!NoResurrectedBookmark
NoFreshLoss           == P!NoFreshLoss
NoHiddenFresh         == P!NoHiddenFresh
RetryIdempotent       == P!RetryIdempotent
GenerationMonotone    == P!GenerationMonotone
CompletionLast        == P!CompletionLast
NoErrorNoAdvance      == P!NoErrorNoAdvance
BoundaryScope         == P!BoundaryScope
OffsetUnique          == P!OffsetUnique
CommittedOnlyDurable  == P!CommittedOnlyDurable
BookmarkBound         == P!BookmarkBound
NextContract          == P!NextContract
NoLateProgress        == P!NoLateProgress
EarliestIsStart       == P!EarliestIsStart
CommittedPrefixSafe   == P!CommittedPrefixSafe

(* The disk has the directory of the last completed purge, which a boot opens.
   Most properties read that directory, so a configuration lists this one before
   them. In place, the only directory is never removed. *)
Bootable == InPlace \/ ghost_top \in Directories(disk)

(* The replica has exactly the contract's state as of its applied op, and the
   bookmarks of its checkpoint are durable. Almost any wrong effect violates this,
   so a configuration lists it after the properties that say more about the cause. *)
Exact ==
    MayWrite =>
        /\ HoldsExactly(mem, Using.segs, ghost_hist[mem.applied + 1])
        /\ Using.bmsSynced \in 0 .. Len(Using.bms)
        /\ \A j \in DOMAIN Using.bms : Using.bms[j].op <= Using.ckpt.applied => j <= Using.bmsSynced

(* The steps with which a running replica catches up. *)
CatchUp ==
    \/ Serve
    \/ PurgeComplete(disk.marker.p, disk.marker.g)
    \/ PurgeSwitch(disk.marker.p, disk.marker.g)
    \/ \E k \in Subdirs : Unlink(k) \/ SyncDir(k)
    \/ /\ NextOp <= Len(log)
       /\ LET o == log[NextOp]
          IN IF o.k = "purge" THEN PurgeBegin(NextOp, o.g) \/ PurgeDuplicate(NextOp, o.g)
             ELSE Materialize(NextOp, o)

(* Until the replica serves the whole log, a boot or a step of CatchUp changes
   its state. *)
CanCatchUp ==
    CASE up = "fenced" -> TRUE
      [] up = "down"   -> ENABLED (Boot(BootState(disk).applied, OpenedAtBoot(disk)) /\ Running')
      [] OTHER         -> (up = "serve" /\ MayRead /\ mem.applied = Len(log)) \/ ENABLED (CatchUp /\ store' # store)

-----------------------------------------------------------------------------
(* Witnesses. Each says that the described situation never occurs, and its model
   must violate it. *)

(* A boot finishes a purge that crashed after writing its marker. *)
NeverFinishesBegun == [][ ~(ghost_found = "begun" /\ last'.a = "PurgeComplete") ]_vars

(* A boot finishes a purge that crashed after creating its directory. *)
NeverFinishesSwitched == [][ ~(ghost_found = "switched" /\ last'.a = "PurgeComplete") ]_vars

(* A boot removes the old directory of a completed purge. *)
NeverReclaimsAfterBoot == [][ ~(ghost_crashes > 0 /\ up = "replay" /\ last'.a = "Reclaim") ]_vars

(* The replica crashes while it recovers a purge. *)
NeverCrashesInRecovery ==
    [][ ~(ghost_found # "none" /\ last'.a \in {"ProcessCrash", "PowerLoss"}) ]_vars

(* Replay rewrites messages that a power loss removed. *)
NeverWritesAgain ==
    [][ ~(last'.a = "Materialize" /\ mem.applied < Len(log) /\ disk' # disk) ]_vars

-----------------------------------------------------------------------------
(* Clients see the committed log and the replies of an up-to-date replica. *)
LacksNothing(q) == FALSE

Client == INSTANCE Partition WITH
    core <- ghost_hist[Len(ghost_hist)],
    sent <- [s \in Sessions |-> [q |-> [f |-> "none"], done |-> FALSE, i |-> 0]],
    loose <- {},
    past <- {},
    Begins <- FALSE,
    MayLack <- LacksNothing,
    last <- ghost_last,
    Open <- <<>>,
    Requests <- Asked

RefinesPartition == Client!NamedSpec

\* The words in which a counterexample reports these expressions.
\* REFERENCE ghost_top     the last generation that the replica completed
\* TERM Directories(disk)  the generations that have a directory
=============================================================================
