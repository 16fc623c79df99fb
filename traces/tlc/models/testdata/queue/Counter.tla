---- MODULE Counter ----
(* The abstract specification that Queue refines. *)
EXTENDS Integers
VARIABLE n
Init == n = 0
Next == n' = n + 1
Spec == Init /\ [][Next]_n
NonNegative == n >= 0
THEOREM Spec => []NonNegative
====
