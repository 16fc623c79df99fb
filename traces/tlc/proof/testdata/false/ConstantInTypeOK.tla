---- MODULE ConstantInTypeOK ----
EXTENDS Integers, Sequences
CONSTANT C
VARIABLE x

vars == x
TypeOK == x \in Int /\ C \in BOOLEAN
Init == x = 0
Next == x' = x
Spec == Init /\ [][Next]_vars
Inv == TypeOK /\ x = 0
Safe == C = TRUE \/ C = FALSE
THEOREM Spec => []Safe
====
