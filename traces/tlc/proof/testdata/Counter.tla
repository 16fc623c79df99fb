---- MODULE Counter ----
EXTENDS Integers, Sequences
CONSTANT Limit
ASSUME Limit \in Nat
VARIABLES n, past
Init == n = 0 /\ past = <<>>
Add(k) == n + k <= Limit /\ n' = n + k /\ past' = Append(past, n)
Next == \E k \in {1, 2} : Add(k)
Spec == Init /\ [][Next]_<<n, past>>
TypeOK == n \in Nat /\ past \in Seq(Nat)
Below == n <= Limit
Inv == TypeOK /\ Below /\ \A i \in DOMAIN past : past[i] < n
Safe == \A i \in DOMAIN past : past[i] < Limit
THEOREM Spec => []Safe
THEOREM Rises == Spec => [][n' > n]_n
====
