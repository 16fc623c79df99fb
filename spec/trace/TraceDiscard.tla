---------------------------- MODULE TraceDiscard ----------------------------
(* The rules of a discard, for TraceOrdered and TraceAdvance. Space explains them.

   A cut is a generation and an offset, below which a full replica gives up its
   messages before it has applied their removal. Events report the state as of the
   last applied op all the same, so a discard only changes which steps are allowed:

   1. The cut is the generation and start as of a committed op.
   2. A checkpoint saves it before the next op is applied. Segments below a saved
      cut may be removed.
   3. Until its start has reached the cut, the replica does not serve, answer a
      read or offer a snapshot.

   In these operators, e is the current event and m the replica's state before it. *)
EXTENDS Integers

(* cut is in memory, and saved is in the checkpoint. A crash may hide whether a
   checkpoint was written. Its cut is then `doubtful`, until a later step tells. *)
VARIABLE discard

NoCut     == [g |-> 0, o |-> 0]
NoDiscard == [cut |-> NoCut, saved |-> NoCut, doubtful |-> NoCut]

CutBelow(a, b) == a.g < b.g \/ (a.g = b.g /\ a.o < b.o)
CutOf(m)       == [g |-> m.gen, o |-> m.start]
Discarding(m)  == CutBelow(CutOf(m), discard.cut)

(* The offset below which cut c removes the messages of the replica's generation. *)
CutOffset(c, m) == IF c.g > m.gen THEN m.end ELSE IF c.g = m.gen THEN c.o ELSE 0

(* The segments below this offset may be removed, whatever the checkpoint's start. *)
DiscardedBelow(m) == CutOffset(IF CutBelow(discard.saved, discard.doubtful) THEN discard.doubtful ELSE discard.saved, m)

(* A replica whose checkpoint has state m does not store the appends below the saved
   cut, so a crash may seem to lose them. *)
SkipsAppends(m) == CutBelow(CutOf(m), discard.saved)

(* The field of a rejection's report, which omits it if there was no discard. *)
DiscardShown == IF discard = NoDiscard THEN <<>> ELSE [discard |-> discard]

(* The event Discard. `known` has the cut as of its op, or is empty if the trace
   ends before any replica has applied that op. *)
DiscardTo(e, m, known) ==
    LET c == [g |-> e.g, o |-> e.o]
    IN /\ e.op > m.applied
       /\ known \subseteq {c}
       /\ CutBelow(CutOf(m), c) /\ CutBelow(discard.cut, c)
       /\ discard' = [discard EXCEPT !.cut = c]

(* Every other event. isRead says whether it answers a read, and `start` is that of the checkpoint. *)
BesideDiscard(e, m, isRead, start) ==
    CASE e.a = "Checkpoint" -> discard' = [discard EXCEPT !.saved = discard.cut]
      [] e.a \in {"ProcessCrash", "PowerLoss"} ->
            discard' = IF discard.cut = discard.saved THEN discard
                       ELSE [discard EXCEPT !.cut = discard.saved, !.doubtful = discard.cut]
      [] e.a \in {"CommitInstall", "CopyState"} -> discard' = NoDiscard
      [] e.a \in {"Materialize", "PurgeBegin", "PurgeDuplicate"} -> discard.cut = discard.saved /\ UNCHANGED discard
      [] e.a = "Reclaim" ->
            discard' = IF CutBelow(discard.saved, discard.doubtful) /\ e.g = m.gen /\ e.o > start /\ e.o > CutOffset(discard.saved, m)
                       THEN [NoDiscard EXCEPT !.saved = discard.doubtful,
                                              !.cut = IF CutBelow(discard.cut, discard.doubtful) THEN discard.doubtful ELSE discard.cut]
                       ELSE discard
      [] e.a \in {"Serve", "OfferTransfer"} \/ isRead ->
            /\ ~Discarding(m)
            /\ discard' = IF CutBelow(CutOf(m), discard.doubtful) THEN [discard EXCEPT !.doubtful = NoCut] ELSE discard
      [] OTHER -> UNCHANGED discard
=============================================================================
