---------------------- MODULE TraceOrderedGroupEvents -----------------------
(* What the steps of TraceOrderedGroup share: they consume an event, and compare
   what it reports with the specification's state and decisions. *)
EXTENDS TraceOrderedGroupState

(* The current event has action a, obeys TraceGroupRules, and is consumed by the
   step. A committed op may wait if it is a purge, or if the replica keeps its
   messages in a store. *)
IsEvent(a) ==
    /\ cursor <= Len(Events)
    /\ E.a = a
    /\ cursor' = cursor + 1
    /\ CommitThenApply(E, E.a = "Commit" /\ (E.k = "purge" \/ E.r \in TracePolicies[piece].stores))
    /\ TrackLeaders(E, E.a = "NewIncarnation" /\ E.u = 1)
    /\ TrackJournals(E, E.a = "NewIncarnation" /\ E.u = 1)
    /\ UNCHANGED piece

(* State f after ops n to m, split in halves to keep the recursion shallow. *)
RECURSIVE StateAfter(_, _, _)
StateAfter(f, n, m) ==
    IF n > m THEN f
    ELSE IF n = m
    THEN LET o == log[n]
         IN IF o.k = "purge" /\ o.g > f.settled THEN GenerationStart(n, o.g, f.seen) ELSE Step(f, n, o)
    ELSE LET half == (n + m) \div 2
         IN CHOOSE r \in {StateAfter(g, half + 1, m) : g \in {StateAfter(f, n, half)}} : TRUE

(* All replicas have the same state after an op, so a boot replays from the
   nearest entry of stateCache, not from the boundary. *)
CacheInterval == 16

TraceBooted(f, n) ==
    LET k == Min(Len(stateCache), n \div CacheInterval)
        g == IF k = 0 THEN StateAfter(TraceNewborn, TraceFirst + 1, n)
             ELSE StateAfter(stateCache[k], CacheInterval * k + 1, n)
    IN [g EXCEPT !.segs = SelectSeq(f.segs, LAMBDA e : e.op <= n)]

UnchangedTransfer     == UNCHANGED <<transfer, counts, offers, stateCache>>
UnchangedGroup        == UNCHANGED <<incarnation, startReports, suspect, joining, memberChanges>>
UnchangedTermAndGroup == UNCHANGED term /\ UnchangedGroup

(* After a replica applies ops, it knows that they are committed. Its state is
   added to stateCache if that is the next entry due. *)
TrackApplied ==
    /\ known' = [known EXCEPT ![E.r] = Max(@, rep'[E.r].applied)]
    /\ stateCache' = IF rep'[E.r].applied # CacheInterval * (Len(stateCache) + 1) THEN stateCache
                     ELSE Append(stateCache, [rep'[E.r] EXCEPT !.segs = <<>>, !.up = TRUE])
    /\ UNCHANGED <<dropped, pin, pull, counts, offers>>

(* The replica's state after the step is the one that the event reports. *)
StateMatches ==
    /\ rep'[E.r].applied = E.ap
    /\ rep'[E.r].start = E.st
    /\ rep'[E.r].end = E.en

StateAndGenMatch == StateMatches /\ rep'[E.r].gen = E.g

(* The op with number n, if it is in the log. *)
Op(n) == IF n \in DOMAIN log THEN log[n] ELSE [k |-> "none"]

(* The requests of this incarnation's ops, and what TraceRequests decides of each. *)
AskedOps   == TraceAsked[piece][incarnation]
DecidedOps == TraceDecided[piece][incarnation]

(* The event applies its op as decided. An older trace shows too little for that. *)
AppliesAsDecided ==
    LET e == DecidedOps[E.op].e
    IN AskedOps[E.op].seen = "whole" =>
          CASE E.a = "Materialize"    -> EffectMatches(E, e)
            [] E.a = "PurgeDuplicate" -> e.k # "purge"
            [] OTHER                  -> e.k = "purge"

(* Traces do not say which membership is in force, so the smallest counts. An
   unrecorded replica may have fsynced anything. *)
FsyncsNeeded ==
    LET sizes == {Cardinality(Replicas)} \cup {m.n : m \in memberChanges}
    IN MajorityOf(CHOOSE n \in sizes : \A m \in sizes : n <= m) - TracePolicies[piece].unrecorded

(* The event takes its op for committed, although too few replicas have fsynced it.
   An op that is skipped may have no Commit yet, or none at all. *)
LacksFsyncs ==
    /\ AskedOps[1].seen = "whole"
    /\ E.op > commit
    /\ NeedsFsync(IF E.op \in DOMAIN AskedOps THEN AskedOps[E.op].k ELSE "other", TracePolicies[piece])
    /\ FsyncsOf(E.op, IF E.a = "Commit" THEN E.t ELSE term) < FsyncsNeeded

(* A replica that stops loses its own offer, but keeps its download. The offer
   stays in `offers`, because it may still be in flight. *)
LoseOffer ==
    /\ pin' = [pin EXCEPT ![E.r] = NoOffer]
    /\ UNCHANGED <<dropped, known, pull, counts, offers, stateCache>>
=============================================================================
