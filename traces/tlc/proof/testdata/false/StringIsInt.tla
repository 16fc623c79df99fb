---- MODULE StringIsInt ----
EXTENDS Integers, Sequences
VARIABLE x

vars == x
TypeOK == x \subseteq [a : Int]
Init == x = {[a |-> 0]}
Next == x' = x
Spec == Init /\ [][Next]_vars
Inv == x = {[a |-> 0]}
Safe == [a |-> "zero"] \in x
THEOREM Spec => []Safe
====
