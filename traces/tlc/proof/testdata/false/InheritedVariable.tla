---- MODULE InheritedVariable ----
EXTENDS Integers, RealTime
VARIABLE x
TypeOK == x \in Nat /\ now \in Int
Init == x = 0
Next == x' = x + 1
Spec == Init /\ [][Next]_x
Inv == TypeOK
THEOREM Whole == Spec => [](now \in Int)
====
