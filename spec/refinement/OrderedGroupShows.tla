-------------------------- MODULE OrderedGroupShows --------------------------
(* The named properties for the replicas of OrderedGroup, and its refinement of
   Partition. *)
EXTENDS OrderedGroup

CONSTANT Asked   \* every request that clients may have sent

Each(f(_)) == [r \in Replicas |-> f(rep[r])]
IsUp(f)      == f.up
AppliedOf(f) == f.applied
GenOf(f)     == f.gen
BoundOf(f)   == f.boundary
StartOf(f)   == f.start
EndFact(f)   == f.end
MarksOf(f)   == f.bm
ReadOf(f)    == Readable(f.segs, f.applied, f.start)
SeenOf(f)    == [s \in Sessions |-> f.seen[s].o]
MarkerFact(f) == [st |-> "complete", g |-> f.gen, p |-> f.boundary]
DirectoriesOf(f) == {[g |-> f.gen, applied |-> f.boundary]}
NoneOf(f)    == {}

(* During a purge in place a replica shows nothing, and has to keep nothing. *)
Serves(f)    == f.up /\ ~f.cleanup.active
SafeAtOf(f)  == IF f.cleanup.active THEN f.cleanup.p ELSE f.applied

P == INSTANCE Properties WITH
    Owners   <- Keys,
    Callers  <- Sessions,
    truth    <- ghost_hist,
    did      <- last.a,
    running  <- Each(IsUp),
    serving  <- Each(Serves),
    applied  <- Each(AppliedOf),
    gen      <- Each(GenOf),
    boundary <- Each(BoundOf),
    start    <- Each(StartOf),
    end      <- Each(EndFact),
    top      <- Each(GenOf),
    bm       <- Each(MarksOf),
    msgs     <- Each(ReadOf),
    seen     <- Each(SeenOf),
    marker   <- Each(MarkerFact),
    dirs     <- Each(DirectoriesOf),
    safe     <- Each(ReadOf),
    safeAt   <- Each(SafeAtOf),
    marks    <- Each(NoneOf)

HistoryAgreement      == P!HistoryAgreement
NoResurrectedMessage  == P!NoResurrectedMessage
NoResurrectedBookmark == P!NoResurrectedBookmark
NoFreshLoss           == P!NoFreshLoss
NoHiddenFresh         == P!NoHiddenFresh
RetryIdempotent       == P!RetryIdempotent
GenerationMonotone    == P!GenerationMonotone
BoundaryScope         == P!BoundaryScope
BoundaryAgreement     == P!BoundaryAgreement
OffsetUnique          == P!OffsetUnique
BookmarkBound         == P!BookmarkBound
NextContract          == P!NextContract
NoLateProgress        == P!NoLateProgress
SessionOnce           == P!SessionOnce
EarliestIsStart       == P!EarliestIsStart
CommittedPrefixSafe   == P!CommittedPrefixSafe

(* A replica answers only when it has applied every committed op, and offers no
   snapshot of an op that it has not applied. *)
NoPhantomEmpty ==
    [][ CASE last'.a = "Answer" -> rep[last'.r].applied = commit
          [] last'.a = "OfferTransfer" -> rep[last'.r].applied >= last'.n
          [] OTHER -> TRUE ]_last

(* No incarnation lacks a persisted op, or any op before it. *)
AckDurable ==
    [][ \A n \in 0 .. Floor : ghost_hist'[n + 1] = ghost_hist[n + 1] ]_vars

(* A replica's state in a new incarnation follows from that incarnation's log
   alone. *)
IncarnationIsolation ==
    [][ last'.a = "NewIncarnation" => \A r \in Replicas : rep'[r] = Carried(Newborn, log') ]_vars

(* Each replica has exactly the contract's state as of its applied op. *)
Exact ==
    \A r \in Replicas : Serves(rep[r]) => HoldsExactly(rep[r], rep[r].segs, ghost_hist[rep[r].applied + 1])

CatchUp(r) ==
    \/ Boot(r, rep[r].boundary) /\ rep'[r].up
    \/ BootPoints(r) = {} /\ Rejoin(r) /\ BootPoints(r)' # {}
    \/ PurgeBegin(r, NextOf(r), PurgeAt(r)) /\ Cleaning(r)'
    \/ /\ \/ Materialize(r, NextOf(r), Arriving(r))
          \/ PurgeComplete(r, NextOf(r), PurgeAt(r))
          \/ PurgeDuplicate(r, NextOf(r), PurgeAt(r))
       /\ rep'[r].applied = NextOf(r)

(* A replica that does not serve the whole log can boot, or apply its next op. One
   that refuses to boot can rejoin. *)
CanCatchUp == \A r \in Replicas : (Serves(rep[r]) /\ rep[r].applied = commit) \/ ENABLED CatchUp(r)

-----------------------------------------------------------------------------
(* Witnesses. Each says that the described situation never occurs, and its model
   must violate it. *)

(* A generation has two purges in the committed log. *)
NeverDuplicates == [][ last'.a # "PurgeDuplicate" ]_vars

(* One replica has new messages while another is still in the previous
   generation. *)
NeverFreshWhileBehind ==
    \A r, s \in Replicas : ~(rep[r].gen > rep[s].gen /\ rep[r].segs # <<>> /\ rep[s].up)

(* A new incarnation lacks a purge, which every replica had applied. *)
NeverLacksPurge ==
    [][ ~(last'.a = "NewIncarnation" /\ \A r \in Replicas : rep[r].gen > rep'[r].gen) ]_vars

(* A replica wins an election during its cleanup in place, after a later op has
   committed. *)
NeverLeadsInCleanup ==
    [][ ~(last'.a = "BecomeLeader" /\ Cleaning(last'.r) /\ commit > rep[last'.r].cleanup.p) ]_vars

(* A replica that crashed during its cleanup starts an incarnation that lacks the
   purge, but has messages that the cleanup would delete. *)
NeverOutlivesMarker ==
    [][ ~(last'.a = "NewIncarnation" /\ \E r \in Replicas :
              Cleaning(r) /\ ~rep[r].up /\ rep'[r].gen < rep[r].cleanup.g /\ rep'[r].segs # <<>>) ]_vars

(* A change of leader drops a purge, which must then be proposed again. *)
NeverDropsPurge ==
    [][ last'.a = "BecomeLeader" =>
            PurgesUnderWay = {log'[n].g : n \in {x \in commit' + 1 .. Len(log') : log'[x].k = "purge"}}
      ]_vars

-----------------------------------------------------------------------------
(* A new incarnation may start from any state since the last persisted op that
   had an effect. *)
Binding(n) == (Persisted(log[n]) \/ log[n].k = "begin") /\ ghost_hist[n + 1] # ghost_hist[n]
Recalled ==
    IF ~Begins THEN {}
    ELSE LET bound == {0} \cup {n \in 1 .. commit : Binding(n)}
             least == CHOOSE n \in bound : \A m \in bound : m <= n
         IN {ghost_hist[n + 1] : n \in least .. commit}

(* A request's policy is that of its op. *)
MayLackRequest(q) ==
    ~Persisted([k |-> CASE q.f = "poll" -> "commit" [] q.f = "delete-records" -> "advance" [] OTHER -> q.f])

(* Clients see the committed log and the replicas' replies. *)
Client == INSTANCE Partition WITH
    core <- ghost_hist[Len(ghost_hist)],
    sent <- [s \in Sessions |-> [q |-> [f |-> "none"], done |-> FALSE, i |-> 0]],
    loose <- {},
    past <- Recalled,
    Begins <- Begins,
    MayLack <- MayLackRequest,
    last <- ghost_last,
    Requests <- Asked

RefinesPartition == Client!NamedSpec

\* The words in which a counterexample reports these expressions.
\* TERM rep[last'.r].applied         the applied op of replica {last'.r}
\* REFERENCE commit                  the last committed op
\* TERM rep'[r]                      the state of replica {r}
\* REFERENCE Carried(Newborn, log')  the result of the new incarnation's log
\* HARM NeverLeadsInCleanup: ~(last'.a = "BecomeLeader")  a replica wins an election
\* HARM NeverLeadsInCleanup: ~(rep[r].cleanup.active)  replica {r} is in its cleanup
\* HARM NeverLeadsInCleanup: ~(commit > rep[last'.r].cleanup.p)  op {commit}, which follows the purge, is committed
\* HARM NeverOutlivesMarker: ~(rep[r].cleanup.active)  replica {r} has the marker of an unfinished purge
\* HARM NeverOutlivesMarker: rep[r].up  replica {r} has crashed
\* HARM NeverOutlivesMarker: ~(rep'[r].gen < rep[r].cleanup.g)  the new incarnation lacks the purge to generation {rep[r].cleanup.g}
=============================================================================
