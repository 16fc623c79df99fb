---- MODULE OpenVariable ----
EXTENDS Integers, Sequences
VARIABLES x, y

vars == <<x,y>>
TypeOK == x \in Int /\ y \in BOOLEAN
Init == x = 0 /\ y = TRUE
Next == x' = x + 1
Spec == Init /\ [][Next]_vars
Inv == TypeOK
Safe == y \in BOOLEAN
THEOREM Spec => []Safe
====
