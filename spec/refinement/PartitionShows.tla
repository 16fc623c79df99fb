---------------------------- MODULE PartitionShows ----------------------------
(* The named properties for the contract, which has one state and no replicas. *)
EXTENDS Partition

P == INSTANCE Properties WITH
    Replicas <- {}, Owners <- Keys, Callers <- Sessions,
    truth <- <<core>>, did <- last.a,
    running <- <<>>, serving <- <<>>, applied <- <<>>, gen <- <<>>, boundary <- <<>>,
    start <- <<>>, end <- <<>>, top <- <<>>, bm <- <<>>, msgs <- <<>>, seen <- <<>>,
    marker <- <<>>, dirs <- <<>>, safe <- <<>>, safeAt <- <<>>, marks <- <<>>

StartMonotone      == P!StartMonotone
LatestMonotone     == P!LatestMonotone
AutoCommitMonotone == P!AutoCommitMonotone

(* A bookmark lies below the end offset, so an empty generation has none. *)
BookmarkBound == \A k \in Keys : core.bm[k] < Max(End(core), 0)

(* Earliest is the start offset and Latest the end offset, even in an empty
   partition. *)
EarliestIsStart ==
    [][ last'.a = "ListOffsets" /\ last'.q.which # "timestamp" =>
            last'.r.pos = Pos(core, IF last'.q.which = "earliest" THEN core.start ELSE End(core))
      ]_last

(* Within an incarnation the generation never falls. *)
GenerationMonotone ==
    [][ core'.inc = core.inc => core.gen <= core'.gen /\ core.settled <= core'.settled ]_core

(* A purge of a settled generation, and a repeat of any request, change nothing. *)
RetryIdempotent ==
    [][ \/ last'.a \in {"Repeat", "RepeatOlder"}
        \/ last'.a = "Purge" /\ Numbering = "restart" /\ last'.q.g <= core.settled
        => UNCHANGED <<core.gen, core.start, core.msgs, core.bm, core.settled>> ]_<<core, last>>

(* A repeat of a session's request gets the first reply, or Gone. *)
SessionOnce ==
    [][ last'.a = "Repeat" =>
            \/ Kept(last'.r) = core.sess[last'.s].reply
            \/ last'.r.code \in {"Gone", "SessionExpired"} ]_<<core, last>>

(* A poll continues directly after the bookmark, or as its `reset` setting says. *)
NextContract ==
    [][ last'.a \in {"Poll", "PollAutoCommit"} /\ last'.r.code = "ok" /\ last'.q.strategy = "next" =>
            \/ last'.r.pos.o = Max(core.bm[last'.q.key] + 1, core.start)
            \/ last'.r.pos.o = End(core) /\ last'.q.reset = "latest" ]_last

(* An asynchronous auto-commit has no effect in another generation. *)
NoLateProgress ==
    [][ last'.a = "LateLoose" /\ last'.q.f = "raise" /\ last'.q.pos.g # core.gen =>
            UNCHANGED core ]_<<core, loose>>

(* A purge removes messages and bookmarks together. *)
NoResurrectedBookmark ==
    [][ core.gen # core'.gen /\ core.inc = core'.inc =>
            core'.msgs = <<>> /\ \A k \in Keys : core'.bm[k] = -1 ]_core

(* Every state from which a new incarnation may start has all persisted
   messages, and all persisted bookmarks of the current generation. *)
AckDurable ==
    \A k \in past :
        /\ ~MayLack([f |-> "append"]) =>
              <<k.gen, k.settled, k.start, k.msgs>> = <<core.gen, core.settled, core.start, core.msgs>>
        /\ ~MayLack([f |-> "store"]) /\ k.gen = core.gen => k.bm = core.bm

(* A request for another incarnation has no effect. *)
IncarnationIsolation ==
    [][ \/ last'.a = "Misdirect"
        \/ last'.a \in {"Retry", "LateNumbered"} /\ sent[last'.s].i # core.inc
        => UNCHANGED core ]_<<core, sent, last>>

(* A position that stays valid in a new incarnation still names the same
   message. *)
OffsetUnique ==
    [][ core.inc # core'.inc =>
            /\ \A o \in Max(core.start, core'.start) .. End(core) - 1 :
                LivesOn(core', Pos(core, o)) =>
                    o < End(core)' /\ core'.msgs[o - core'.start + 1] = core.msgs[o - core.start + 1]
               \* A position that an earlier incarnation has made stale stays stale.
            /\ \A i \in 1 .. core.inc - 1, o \in 0 .. End(core)' - 1 :
                LET p == [i |-> i, g |-> core'.gen, o |-> o]
                IN LivesOn(core', p) => LivesOn(last'.q.kept, p) ]_core

(* Every step has the name that `last` gives, so NamedSpec is Spec. *)
NamesSteps == [][Named]_vars
=============================================================================
