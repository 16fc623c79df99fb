--------------------------- MODULE TraceGroupRules --------------------------
(* Rules for what a group's trace reports but its specification does not model:
   terms, leaders, the order of a Commit and its application, and read replies.

   Event fields, as in TraceOrderedGroup: a is the action, r the replica, t the
   term, k the kind, o the offset, n the count, st and en the start and end
   offsets, and u is 1 for an inferred step. *)
EXTENDS Integers

VARIABLES
    term,           \* the term of the last committed op of this incarnation
    electedTerms,   \* the terms in which a leader was elected
    leaders,        \* the replicas that have been leader since their last boot
    mustApply       \* the replica that reported a Commit and must apply it next, or 0

ruleVars == <<term, electedTerms, leaders, mustApply>>

GroupRulesInit ==
    /\ term = 0
    /\ electedTerms = {}
    /\ leaders = {}
    /\ mustApply = 0

(* The first replica to reach an op reports its Commit. The next event must come
   from the same replica, which applies the op, unless the op may wait
   (mayWait). A Commit with u = 1 is exempt, because it was moved from the point
   where it was reported, or commits an inherited op. *)
CommitThenApply(e, mayWait) ==
    IF e.a = "Commit" /\ e.u = 1
    THEN mustApply' = mustApply
    ELSE /\ mustApply \in {0, e.r}
         /\ mustApply' = IF e.a = "Commit" /\ ~mayWait THEN e.r ELSE 0

(* Event e may report that a disk error kept a replica in state f from applying
   an op: the replica is running, and the op is its next one and is
   committed. *)
CanFailToApply(e, f, committed) == f.up /\ e.op = f.applied + 1 /\ e.op <= committed

(* Records elections, and allows at most one in each term. Terms restart in a
   new incarnation. *)
TrackLeaders(e, newIncarnation) ==
    /\ e.a = "BecomeLeader" => e.t \notin electedTerms
    /\ electedTerms' = IF newIncarnation THEN {}
                       ELSE IF e.a = "BecomeLeader" THEN electedTerms \cup {e.t}
                       ELSE electedTerms
    /\ leaders' = CASE newIncarnation -> {}
                    [] e.a = "BecomeLeader" -> leaders \cup {e.r}
                    [] e.a \in {"ProcessCrash", "PowerLoss"} -> leaders \ {e.r}
                    [] OTHER -> leaders

(* The terms of committed ops never decrease. If the trace has elections
   (elects), the op's term has a leader, and the first op of a term is that
   leader's empty op. A trace has none if a test driver decides what commits. *)
CommitInTerm(e, elects) ==
    /\ e.t >= term
    /\ elects => e.t \in electedTerms /\ (e.t > term => e.k = "other")
    /\ term' = e.t

(* Only a replica that has been leader since its last boot answers reads. It
   need not be the current leader: a former one may finish a poll that it has
   applied. *)
HasLed(e, elects) == elects => e.r \in leaders

(* The reply to a read agrees with the replica's state. A poll lies between the
   start and end offsets, and is empty only at the end. An unset bookmark (-1)
   and a timestamp after all records give the offset `absent`, which depends on
   the trace's version. An error has no offset, except "gone", which reports the
   range that the poll was going to read. *)
ValidReply(e, absent, bookmark) ==
    CASE e.k = "poll"         -> IF e.n = 0 THEN e.o = e.en ELSE e.o >= e.st /\ e.o + e.n <= e.en
      [] e.k = "get-bookmark" -> e.o = IF bookmark = -1 THEN absent ELSE bookmark
      [] e.k = "list-offsets" -> e.o \in {absent} \cup e.st .. e.en
      [] e.k = "gone"         -> e.o >= 0 /\ e.n > 0
      [] OTHER                -> e.o = -1
=============================================================================
