---- MODULE Queue ----
(* A correct specification, with many of the idioms of ordinary TLA+. *)
EXTENDS Integers, Sequences, TLC
CONSTANTS Max, Clients
ASSUME MaxIsPositive == Max > 0
VARIABLES start, end, asked
offsets == <<start, end>>
vars == <<offsets, asked>>

Larger(a, b) == IF a > b THEN a ELSE b
Unused(a) == a + 1

Init == start = 0 /\ end = 0 /\ asked = [c \in Clients |-> 0]

Produce == /\ end < Max
           /\ IF end < 0 THEN end' = 0 ELSE end' = end + 1
           /\ UNCHANGED <<start, asked>>
Delete(c) == \E to \in start + 1 .. end :
    LET Remember == asked' = [asked EXCEPT ![c] = to]
    IN start' = to /\ Remember /\ end' = end
Retry(c) == start' = Larger(start, asked[c]) /\ UNCHANGED <<end, asked>>
Finished == start = Max /\ start' = start /\ UNCHANGED <<end, asked>>

Next == Produce \/ Finished \/ \E c \in Clients : Delete(c) \/ Retry(c)

Progress == end < Max /\ Produce
Fairness == WF_vars(Progress) /\ \A c \in Clients : WF_vars(Delete(c))
Spec == Init /\ [][Next]_vars
FairSpec == Spec /\ Fairness

(* Another specification, for another configuration. *)
Overtake == start' = end + 1 /\ UNCHANGED <<end, asked>>
WrongSpec == Init /\ [][Next \/ Overtake]_vars

TypeOK == start \in 0 .. Max /\ (end = 0 \/ end \in 1 .. Max \/ end = -1)
InOrder == start > end => FALSE
Remembered == \A c \in Clients : asked[c] > 0 => asked[c] <= start
Inv == TypeOK /\ InOrder /\ Remembered
Safe == []Inv
Forward == start' >= start
AlwaysForward == [][Forward]_vars
Waiting == start < end
Drains == Waiting ~> ~Waiting

Abstract == INSTANCE Counter WITH n <- end
Refines == Abstract!Spec

THEOREM Safety == FairSpec => []Inv /\ Refines
LEMMA Inv /\ [Next]_vars => Inv'

(* As the PlusCal translator writes it. *)
Termination == <>(ToString(end) = "Done")
\* END TRANSLATION
====
