---------------------------- MODULE TraceRequests ----------------------------
(* Decides what each committed request does, and how it is answered. A replica's
   own report of an effect is only compared with that decision.

   The session table admits a request, or finds that it is a retry or out of
   sequence. An admitted request whose position and condition hold has the effect
   that Effects gives it. docs/contract.md states the same rules.

   TraceAsked has, for each piece and incarnation, the request of each op:

     k, key, o, n, g   its kind, bookmark, offset, count and generation
     inc               the incarnation that first committed it
     numbered          "no", or by a "session" or a "producer"
     s, seq, digest    that session or producer, its sequence, and the request's hash
     epoch, resumes    of a producer
     ai, ag            the incarnation and generation of o; ai is -1 if o is bare
     ei, eg, eo        the position that it expects; ei is -1 without a condition
     from, reset       the strategies of a poll
     got               the bookmark that the first replica stored for a poll, or -1
     seen              "whole" if the trace has all these fields. A trace before
                       version 4 has only the first row. There it says whether the op
                       was applied with an "effect", with "none", or "never". *)
EXTENDS TraceData, FiniteSets

(* A poll without effect may be the only event that names its bookmark. *)
AskedKeys ==
    LET KeysOf(asked) == {asked[n].key : n \in DOMAIN asked}
    IN TraceKeys \cup UNION {UNION {KeysOf(TraceAsked[p][i]) : i \in DOMAIN TraceAsked[p]} : p \in DOMAIN TraceAsked}

Fx == INSTANCE Effects WITH Keys <- AskedKeys, Sessions <- {}, NoSession <- "nobody",
                            Numbering <- "restart", TableSize <- 0

-----------------------------------------------------------------------------
(* Admission. The table maps a session or producer to the op that last `used` it,
   its `epoch`, and the ops of its `recent` requests. A session has at most one,
   and a producer has one for each batch that may be in flight. *)
BatchesInFlight == 5
LastSequence    == 2147483647

SameRequest(p, q) == <<p.k, p.key, p.o, p.n, p.g, p.digest>> = <<q.k, q.key, q.o, q.n, q.g, q.digest>>

(* A producer numbers its messages, and 0 follows the last sequence. *)
SequenceAfter(p) == IF p.seq > LastSequence - p.n THEN p.seq - (LastSequence - p.n) - 1 ELSE p.seq + p.n

SessionAdmits(entry, asked, n) ==
    LET q == asked[n]
        p == asked[entry.recent[1]]
    IN CASE entry.recent = <<>> -> IF q.seq > 0 THEN n ELSE 0
         [] OTHER -> IF q.seq > p.seq THEN n
                     ELSE IF q.seq = p.seq /\ SameRequest(p, q) THEN entry.recent[1] ELSE 0

ProducerAdmits(entry, asked, n) ==
    LET q == asked[n]
        originals == {j \in DOMAIN entry.recent : asked[entry.recent[j]].seq = q.seq /\ asked[entry.recent[j]].n = q.n}
    IN IF q.epoch < entry.epoch THEN 0
       ELSE IF q.epoch > entry.epoch THEN (IF q.seq = 0 THEN n ELSE 0)
       ELSE IF originals # {} THEN entry.recent[CHOOSE j \in originals : TRUE]
       ELSE IF q.seq = SequenceAfter(asked[entry.recent[Len(entry.recent)]]) THEN n ELSE 0

(* The op whose execution answers op n: n itself, the original of a retry, or 0
   if the table refuses the request. A registration must open a new session. *)
AnsweredBy(table, asked, n) ==
    LET q == asked[n]
    IN IF q.numbered = "no" THEN n
       ELSE IF q.k = "register" THEN (IF q.s \in DOMAIN table THEN 0 ELSE n)
       ELSE IF q.s \notin DOMAIN table
       THEN (IF q.numbered = "producer" /\ (q.seq = 0 \/ q.resumes) THEN n ELSE 0)
       ELSE IF q.numbered = "producer" THEN ProducerAdmits(table[q.s], asked, n)
       ELSE SessionAdmits(table[q.s], asked, n)

(* A full table evicts its least recently used entry. A limit of 0 is none. *)
TableWithRoom(table, limit) ==
    IF limit = 0 \/ Cardinality(DOMAIN table) < limit THEN table
    ELSE LET oldest == CHOOSE s \in DOMAIN table : \A t \in DOMAIN table : table[s].used <= table[t].used
         IN [s \in DOMAIN table \ {oldest} |-> table[s]]

(* The table after it has admitted request q as op n. *)
TableAfter(table, q, n, limit) ==
    LET held == q.s \in DOMAIN table
        kept == IF held /\ q.numbered = "producer" /\ table[q.s].epoch = q.epoch THEN table[q.s].recent ELSE <<>>
        recent == IF q.k = "register" THEN <<>>
                  ELSE Append(IF Len(kept) < BatchesInFlight THEN kept ELSE Tail(kept), n)
        entry == [used |-> n, epoch |-> q.epoch, recent |-> recent]
    IN IF q.numbered = "no" THEN table
       ELSE IF held THEN [table EXCEPT ![q.s] = entry]
       ELSE (q.s :> entry) @@ TableWithRoom(table, limit)

-----------------------------------------------------------------------------
(* Execution. An outcome has the effect e, whether the reply is `ok`, and the
   generation g and offset o that it reports. For a poll, `saw` is as in SeenBy. *)
RefusedOutcome == [e |-> Fx!NoEffect, ok |-> FALSE, g |-> 0, o |-> 0, saw |-> <<>>]

(* The message at q's position is still in incarnation i. Each element of `starts`
   says that incarnation inc matches incarnation i below offset o of generation g. *)
RECURSIVE SurvivesInto(_, _, _)
SurvivesInto(q, i, starts) ==
    \/ q.ai = i
    \/ \E x \in starts : /\ x.inc = i /\ x.i < i /\ x.i >= q.ai
                         /\ x.g = q.ag /\ x.o > q.o
                         /\ SurvivesInto(q, x.i, starts)

PositionHolds(m, q, starts) == q.ai = -1 \/ (q.ag = m.gen /\ SurvivesInto(q, q.inc, starts))
ConditionHolds(m, q)        == q.ei = -1 \/ <<q.ei, q.eg, q.eo>> = <<q.inc, m.gen, m.end>>

(* What poll q sees of state m: the offsets, and the one after its bookmark. *)
SeenBy(m, q) == [start |-> m.start, end |-> m.end, after |-> m.bm[q.key].o + 1]

(* The offset at which poll q begins, or -1 if that is out of range. *)
PollBegins(saw, q) ==
    CASE q.from = "next"   -> IF saw.after >= saw.start THEN saw.after
                              ELSE IF saw.after = 0 \/ q.reset = "earliest" THEN saw.start
                              ELSE IF q.reset = "latest" THEN saw.end ELSE -1
      [] q.from = "offset" -> IF q.o \in saw.start .. saw.end THEN q.o ELSE -1
      [] q.from = "first"  -> saw.start
      [] q.from = "last"   -> Fx!Max(saw.start, saw.end - q.n)

(* The number of records that poll q returns from an offset, and the bookmark that
   it then stores, or -1. It never lowers one. *)
PollCount(saw, q, from) == Fx!Max(0, Fx!Min(q.n, saw.end - from))
PollStores(saw, q, from) ==
    LET through == from + PollCount(saw, q, from) - 1
    IN IF through >= Fx!Max(from, saw.after) THEN through ELSE -1

StoreEffect(m, q, o) == IF o < 0 THEN Fx!NoEffect ELSE Fx!EffectOf(m, Fx!StoreOp(q.key, -1, o))

(* Traces omit timestamps, so a poll at a timestamp may end at any message. Its
   outcome has the offset -1. *)
PollOutcome(m, q) ==
    LET saw == SeenBy(m, q)
        from == PollBegins(saw, q)
        Of(o, stored) == [e |-> StoreEffect(m, q, stored), ok |-> TRUE, g |-> m.gen, o |-> o, saw |-> saw]
    IN IF q.from = "timestamp" THEN Of(-1, IF q.got >= Fx!Max(saw.after, saw.start) THEN q.got ELSE -1)
       ELSE IF from = -1 THEN RefusedOutcome
       ELSE Of(from, PollStores(saw, q, from))

(* The outcome of the admitted request q in state m, which is as in Effects. *)
OutcomeOf(m, q, starts) ==
    LET Of(e) == [e |-> e, ok |-> e.k # "none", g |-> m.gen, o |-> m.end, saw |-> <<>>]
    IN IF q.k = "purge"
       THEN IF q.g > m.settled /\ ConditionHolds(m, q) THEN [Of(Fx!PurgeOp(q.g)) EXCEPT !.g = q.g]
            ELSE [Of(Fx!EffectOf(m, Fx!SettleOp(q.g))) EXCEPT !.ok = m.gen >= q.g]
       ELSE IF ~PositionHolds(m, q, starts) \/ ~ConditionHolds(m, q) THEN RefusedOutcome
       ELSE CASE q.k = "append"  -> Of(Fx!EffectOf(m, Fx!AppendOp("nobody", q.n)))
              [] q.k = "store"   -> Of(StoreEffect(m, q, q.o))
              [] q.k = "poll"    -> PollOutcome(m, q)
              [] q.k = "delete"  -> Of(Fx!EffectOf(m, Fx!DeleteOp(q.key)))
              [] q.k = "advance" -> LET e == Fx!EffectOf(m, Fx!AdvanceOp(q.o))
                                    IN [Of(e) EXCEPT !.ok = q.o <= m.end, !.o = Fx!After(m, 0, e).start]
              [] q.k = "register" -> [RefusedOutcome EXCEPT !.ok = TRUE]
              [] OTHER           -> RefusedOutcome

(* Decides op n in state s, which has the partition's state m and the table. An
   older trace does not show why an op had no effect, so it is believed. *)
DecideOp(s, asked, n, p) ==
    LET q == asked[n]
        by == AnsweredBy(s.table, asked, n)
        own == OutcomeOf(s.m, q, TraceLineage[p])
        x == IF by # n THEN RefusedOutcome
             ELSE IF q.seen # "none" \/ own.e.k = "none" THEN own
             ELSE IF q.k = "purge" THEN [RefusedOutcome EXCEPT !.e = Fx!SettleOp(q.g)] ELSE RefusedOutcome
    IN [m |-> IF x.e.k = "purge" THEN Fx!FreshState(n, q.g, q.g) ELSE Fx!After(s.m, n, x.e),
        table |-> IF by = n THEN TableAfter(s.table, q, n, TracePolicies[p].sessions) ELSE s.table,
        out |-> <<[by |-> by, e |-> x.e, ok |-> x.ok, g |-> x.g, o |-> x.o, saw |-> x.saw]>>]

(* Decides ops i to j, split in halves to keep the recursion shallow. The sets
   make TLC evaluate each half once. *)
RECURSIVE DecideOps(_, _, _, _, _)
DecideOps(s, asked, i, j, p) ==
    IF i = j THEN DecideOp(s, asked, i, p)
    ELSE LET half == (i + j) \div 2
         IN CHOOSE r \in UNION {{[b EXCEPT !.out = a.out \o @] : b \in {DecideOps(a, asked, half + 1, j, p)}} :
                                a \in {DecideOps(s, asked, i, half, p)}} : TRUE

DecideLog(asked, p) == DecideOps([m |-> Fx!FreshState(0, 0, 0), table |-> <<>>], asked, 1, Len(asked), p).out

(* For each piece, incarnation and op: its outcome, and in `by` what AnsweredBy
   gives. Under reset-record only `by` is the same on all replicas. *)
TraceDecided ==
    [p \in DOMAIN TraceAsked |-> [i \in DOMAIN TraceAsked[p] |-> DecideLog(TraceAsked[p][i], p)] \o <<>>] \o <<>>

-----------------------------------------------------------------------------
(* Effect f is the one that event e reports. *)
EffectMatches(e, f) ==
    CASE e.k = "append"  -> f = [k |-> "append", base |-> e.o, n |-> e.n]
      [] e.k = "store"   -> f = [k |-> "store", key |-> e.key, o |-> e.o]
      [] e.k = "delete"  -> f = [k |-> "delete", key |-> e.key]
      [] e.k = "advance" -> f = [k |-> "advance", o |-> e.o]
      [] e.k = "other"   -> f = Fx!NoEffect

(* Reply e acknowledges a request such as q. *)
ReplyNames(e, q) ==
    /\ q.k = IF e.k = "gone" THEN "poll" ELSE e.k
    /\ e.k = "register" => e.s = q.s
    /\ e.k = "append" => e.n = q.n
    /\ e.k \in {"store", "delete"} => e.key = q.key

(* Reply e has the records of poll q with outcome x. At a timestamp, any will do
   that lead to the poll's effect. *)
PollReports(e, q, x) ==
    /\ e.g = x.g
    /\ e.n = PollCount(x.saw, q, e.o)
    /\ IF q.from # "timestamp" THEN e.o = x.o
       ELSE /\ e.o \in x.saw.start .. x.saw.end
            /\ PollStores(x.saw, q, e.o) = IF x.e.k = "store" THEN x.e.o ELSE -1

(* Reply e acknowledges request q with outcome x. A purge is also done if a later
   one is. *)
ReplyReports(e, q, x) ==
    /\ ReplyNames(e, q)
    /\ CASE e.k = "append"  -> x.ok /\ e.g = x.g /\ e.o = x.o
         [] e.k = "advance" -> x.ok /\ e.o = x.o
         [] e.k = "purge"   -> e.g <= q.g /\ e.g <= x.g
         [] q.k = "poll"    -> x.ok /\ PollReports(e, q, x)
         [] OTHER           -> x.ok

(* Effect f removes the first record of reply e. *)
RemovesRecords(f, e) == f.k = "purge" \/ (f.k = "advance" /\ f.o > e.o)

(* Reply e is the one that its op must get once the ops up to `last` are committed.
   A purge whose condition has failed is done when a later purge commits. In an older
   trace, an op without effect may be refused by its session, or be a retry of any
   equal request. *)
ReplyIsDecided(e, asked, decided, last) ==
    LET q == asked[e.op]
        by == decided[e.op].by
        unsure == q.seen \in {"none", "never"}
    IN IF e.k = "other" THEN unsure \/ by = 0 \/ ~decided[by].ok
       ELSE \/ /\ by # 0 /\ ReplyReports(e, q, decided[by])
               /\ e.k = "gone" => \E n \in by + 1 .. last : RemovesRecords(decided[n].e, e)
            \/ e.k = "purge" /\ \E n \in e.op + 1 .. last : decided[n].e.k = "purge" /\ ReplyReports(e, q, decided[n])
            \/ unsure /\ \E n \in 1 .. e.op - 1 : SameRequest(asked[n], q) /\ ReplyReports(e, q, decided[n])

(* The fields of a rejection's report, for op n with request q and outcome x. *)
DecisionShown(q, by, x) ==
    [asked |-> [k |-> q.k, key |-> q.key, o |-> q.o, n |-> q.n, g |-> q.g],
     decided |-> [by |-> by, ok |-> x.ok, g |-> x.g, o |-> x.o], does |-> x.e]
    @@ IF q.k = "poll" /\ x.ok THEN [polled |-> PollCount(x.saw, q, x.o)] ELSE <<>>
=============================================================================
