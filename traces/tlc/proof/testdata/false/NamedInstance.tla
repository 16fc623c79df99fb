---- MODULE NamedInstance ----
N == INSTANCE Naturals
VARIABLE x

vars == x
TypeOK == x \in {0}
Init == x = 0
Next == x' = x
Spec == Init /\ [][Next]_vars
Inv == TypeOK /\ x = 0
Safe == \A n \in N!Nat : n = 7
THEOREM Spec => []Safe
====
