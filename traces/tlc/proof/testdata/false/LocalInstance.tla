---- MODULE LocalInstance ----
LOCAL INSTANCE Naturals
VARIABLE x

vars == x
TypeOK == x \in {0,1}
Init == x = 0
Next == x' = IF x < 1 THEN 1 ELSE 0
Spec == Init /\ [][Next]_vars
Inv == TypeOK /\ x = 0
Safe == x = 0
THEOREM Spec => []Safe
====
