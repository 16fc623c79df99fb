---- MODULE SelfReference ----
EXTENDS Integers, Sequences
VARIABLE x

vars == x
TypeOK == x \subseteq {1}
Init == x = {}
Next == x' = {i \in {1} : i \in x'}
Spec == Init /\ [][Next]_vars
Inv == x = {}
Safe == x = {}
THEOREM Spec => []Safe
====
