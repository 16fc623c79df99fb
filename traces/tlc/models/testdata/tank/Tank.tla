---- MODULE Tank ----
(* A small specification for the tests of edits. *)
EXTENDS Integers, Sequences
VARIABLE level

Limits == INSTANCE Limits WITH value <- level

RECURSIVE Double(_)
Double(n) == IF n = 0 THEN 0 ELSE LET rest == Double(n - 1) IN rest + 2

Capacity == Double(1)
Leaky    == FALSE
Leak     == level - 2
Lower    == level - 1
MayDrain == level > 0
Replaced == TRUE
Whole(n) == n \in Int
Always   == SelectSeq(<<level>>, LAMBDA n : Whole(n)) # <<>>

Fill  == level < Capacity /\ level' = level + 1
Drain == /\ MayDrain
         /\ level' = IF Leaky THEN Leak ELSE Lower

Next == Replaced /\ (Fill \/ Drain)
Spec == level = 0 /\ [][Next]_level

InRange   == Limits!InRange
NeverFull == level < 2
====
