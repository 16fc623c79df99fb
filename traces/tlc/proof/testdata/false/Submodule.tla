---- MODULE Submodule ----
EXTENDS Integers, Sequences
VARIABLE x

vars == x
TypeOK == x \in Int
Init == x = 0
Next == x' = x
Spec == Init /\ [][Next]_vars
Inv == TypeOK /\ x = 0
Safe == x = 0
THEOREM Spec => []Safe
---- MODULE In ----
THEOREM Spec => [](x = 1)
====
====
