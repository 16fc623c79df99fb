------------------------- MODULE MCTransferGroupLong ------------------------
(* MCTransferGroup, and the long logs. A snapshot of a long log is offered when
   all its ops have committed, and nothing interrupts the transfer. The sender and
   the receiver may each have applied any number of the ops. *)
EXTENDS MCTransferGroup, MCOrderedGroupExact

Short(l)  == IsShort(l, MaxOps, MCOps \cup {PurgeOp(g) : g \in 1 .. MaxIntent})
Untouched == ghost_exports + ghost_crashes = 0

(* In place, one further offer may bring a purge to a replica that offers the
   purged message. *)
Overtakes(r) ==
    /\ InPlace /\ Short(log) /\ ghost_installs + dropped = 0 /\ rep[r].gen > 0
    /\ {q \in Replicas : pin[q] # NoOffer /\ pin[q].f.gen = 0 /\ pin[q].f.segs # <<>>} # {}

WithLongOps     == MCOps \cup {o \in LongOps : o.k # "purge"}
LongAsked       == MCAsked \cup LongRequests
LongMayAsk(g)   == IF Short(log) THEN MCMayAsk(g) ELSE commit = Len(log) /\ PurgeFollows(log, g)
LongMayOffer(r) ==
    /\ IF ghost_exports = MaxOffers THEN Overtakes(r) ELSE MCMayOffer(r)
    /\ ~Short(log) => commit = Len(log) /\ log \in LongLogs /\ \E q \in Replicas : known[q] < known[r]
LongMayStep     == IF Short(log) THEN ~InPlace => MCMayStep ELSE Untouched
LongMayCompact  == Short(log)
LongMayLetGo(s) == Short(log)
LongMayPropose(o) ==
    /\ commit = Len(log)
    /\ ghost_crashes = 0
    /\ ~Short(Append(log, o)) => Untouched /\ Append(log, o) \in LongPrefixes /\ known = [r \in Replicas |-> 0]

(* Crashes and new incarnations multiply the states, so they happen only in a log
   of one append. *)
OneAppend       == intent = 0 /\ log = <<AppendOp(c1, 1)>>
LongMayCrash(r) == MCMayCrash(r) /\ OneAppend
LongMayBegin    == MCMayBegin /\ OneAppend /\ ghost_crashes = 0

(* A replica sends the messages of the snapshot that it offers, and not what a purge
   or an install has put in their place. *)
Exact ==
    /\ EachExact
    /\ \A s \in Replicas : pin[s] # NoOffer /\ OfThisIncarnation(pin[s]) => SentSegments(s) = pin[s].f.segs

Download(r) ==
    \/ \E s \in Replicas : StageChunk(r, s) /\ pull'[r].got = pull[r].got + 1
    \/ CommitInstall(r, pull[r].n)

(* A replica knows that its applied ops are committed. A download can begin, it
   continues unless it is stale, and it can be abandoned. *)
NoStuckReplica ==
    \A r \in Replicas :
        /\ known[r] \in rep[r].applied .. commit
        /\ \A s \in Replicas : pin[s].n > known[r] => ~ENABLED (StageManifest(r, s) /\ pull'[r].n # pin[s].n)
        /\ pull[r] # NoPull => ENABLED (DropTransfer(r) /\ pull'[r] = NoPull)
        /\ pull[r] # NoPull /\ rep[r].up /\ ~Stale(r) => ENABLED Download(r)
=============================================================================
