---- MODULE BoolIsInt ----
EXTENDS Integers, Sequences
VARIABLE x

vars == x
TypeOK == x \subseteq [a : Int]
Init == x = {[a |-> 1]}
Next == x' = x
Spec == Init /\ [][Next]_vars
Inv == x = {[a |-> 1]}
Safe == [a |-> TRUE] \in x
THEOREM Spec => []Safe
====
