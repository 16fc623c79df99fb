------------------------------- MODULE Outcomes -------------------------------
(* What a replica may show after a recovery, which guarantees each such outcome
   gives up, and which ops bring it up to date.

   Every operator takes a window w, the ops that a crash can affect:

     w.views       w.views[i] is what clients see after op i, for each i from the
                   last checkpoint to the last committed op
     w.journal     the committed ops
     w.removal     the last completed removal, or the checkpoint if that is later
     w.acked       the last op that the replica has acknowledged
     w.installing  whether the ops after w.acked arrive in a snapshot

   No outcome reaches behind the checkpoint, and none has a bookmark at or beyond
   its end. A view's generation rises with each purge and each re-creation. *)
EXTENDS Integers, Sequences

LOCAL Least(S)    == CHOOSE x \in S : \A y \in S : x <= y
LOCAL Greatest(S) == CHOOSE x \in S : \A y \in S : x >= y
LOCAL Lower(a, b) == IF a < b THEN a ELSE b
LOCAL If(condition, set) == IF condition THEN set ELSE {}
LOCAL Range(a, b) == [i \in 1 .. b - a + 1 |-> a + i - 1]

(* Op i is sent again without its first skip messages. A deletion names the start
   that it has set, because -1 would by now remove more. *)
Resend(w, i, skip) ==
    <<i, skip, IF w.journal[i].kind = "deleteRecords" THEN w.views[i].start ELSE w.journal[i].offset>>

(* The ops from op first on that are missing from a log with offsets s to e, whose
   bookmark is that after op marked. An unacknowledged deletion is always sent. *)
LOCAL Missing(w, first, s, e, marked) ==
    LET V == w.views
        Needed(i) == \/ V[i].end > V[i - 1].end /\ V[i].end > e
                     \/ V[i].start > V[i - 1].start /\ (V[i].start > s \/ i > w.removal)
                     \/ V[i].bookmark # V[i - 1].bookmark /\ i > marked
        ops == SelectSeq(Range(first + 1, Len(w.journal)), Needed)
        Skip(i) == IF V[i].end > V[i - 1].end /\ e > V[i - 1].end THEN e - V[i - 1].end ELSE 0
    IN  [k \in DOMAIN ops |-> Resend(w, ops[k], Skip(ops[k]))]

(* The ops that lead from any earlier generation to the last view. *)
LOCAL FromEarlier(w) ==
    LET V      == w.views
        raised == {i \in DOMAIN V : i - 1 \in DOMAIN V /\ V[i].generation > V[i - 1].generation}
        first  == Greatest(raised)
        born   == {i \in raised : w.journal[i].kind = "recreate"}
    IN  (IF born = {} \/ first \in born THEN <<>> ELSE <<Resend(w, Greatest(born), 0)>>)
        \o <<Resend(w, first, 0)>> \o Missing(w, first, 0, 0, first)

RECURSIVE Appended(_, _, _)
Appended(journal, from, to) == IF from > to THEN <<>> ELSE journal[from].messages \o Appended(journal, from + 1, to)

(* The outcomes in generation g. Each stands for the starts from start to maxStart. *)
OfGeneration(w, g, fromEarlier) ==
    LET V      == w.views
        era    == {i \in DOMAIN V : V[i].generation = g}
        first  == Least(era)
        last   == Greatest(era)
        doomed == last < Len(w.journal)
        text   == V[first].messages \o Appended(w.journal, first + 1, last)
        starts == {V[i].start : i \in era}
        ends   == {V[i].end : i \in era}
        done   == V[w.removal]
        acked  == V[w.acked]

        (* The highest start that a removal passes on its way up from s. *)
        Passed(s, e) == IF \E t \in starts : t > s THEN Lower(Least({t \in starts : t > s}) - 1, e)
                        ELSE IF doomed THEN e ELSE s

        (* A bookmark may be older or newer than the messages, or cut back to them. *)
        Stored(ops, e) == {Lower(V[i].bookmark, e - 1) : i \in ops}

        OfLog(s, e, partial) ==
            LET lo       == IF partial THEN s + 1 ELSE s
                undone   == g < done.generation \/ (g = done.generation /\ s < done.start)
                (* The ops after which the log had these offsets, apart from an undone removal. *)
                instants == {i \in era : /\ V[i].start = s \/ (undone /\ V[i].start > s)
                                         /\ V[i].end = e \/ (i < last /\ V[i].end < e /\ e < V[i + 1].end)}
                exact    == {V[i].bookmark : i \in instants}
                messages == SubSeq(text, lo - V[first].start + 1, e - V[first].start)
                (* Only the snapshot can have caused this state. *)
                Installed(b) == w.installing /\ \/ g > acked.generation
                                                \/ /\ g = acked.generation
                                                   /\ \/ s > acked.start \/ e > acked.end
                                                      \/ b \notin Stored({i \in era : i <= w.acked}, e)
                Mixed(b) == If(b \notin exact, {"same-instant"}) \cup If(e \notin ends /\ e > s, {"atomic-append"})
                Needs(b) ==
                    If(undone, {"durable-removal"})
                    \cup If(partial, {"atomic-removal"})
                    \cup (IF Mixed(b) # {} /\ Installed(b) THEN {"atomic-removal"} ELSE Mixed(b))
                    \cup If(acked.end > acked.start /\ (g < acked.generation \/ (g = acked.generation /\ e < acked.end)),
                            {"durable-appends"})
                (* An empty log does not show its generation, so its purge is sent again. *)
                Redo(b) == IF doomed \/ (e = 0 /\ first - 1 \in DOMAIN V) THEN fromEarlier
                           ELSE Missing(w, first, s, e, Greatest({first} \cup {i \in instants : V[i].bookmark = b}))
                Outcome(shown, b, more) ==
                    [start |-> lo, maxStart |-> IF partial THEN Passed(s, e) ELSE s, end |-> e, messages |-> messages,
                     bookmark |-> shown, needs |-> Needs(b) \cup more, redo |-> Redo(shown)]
                stored == Stored(era, e) \cup If(doomed, {-1})
                (* Some brokers raise a bookmark to the last deleted offset. *)
                Raised(b) == {t - 1 : t \in {u \in starts : b >= 0 /\ u - 1 > b /\ u <= e}} \ exact
            IN  {Outcome(b, b, {}) : b \in stored}
                \cup UNION {{Outcome(r, b, {"bookmark-stays"}) : r \in Raised(b)} : b \in stored}
    IN  UNION {UNION {OfLog(s, e, FALSE) \cup If(Passed(s, e) > s, OfLog(s, e, TRUE))
                      : e \in {x \in V[first].end .. V[last].end : x >= s}} : s \in starts}

Outcomes(w) ==
    LET generations == {w.views[i].generation : i \in DOMAIN w.views} IN
    UNION {UNION {OfGeneration(w, g, fromEarlier) : g \in generations}
           : fromEarlier \in {IF \A g, h \in generations : g = h THEN <<>> ELSE FromEarlier(w)}}
===============================================================================
