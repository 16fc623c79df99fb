---- MODULE NestedFieldTypo ----
EXTENDS Integers, Sequences
VARIABLES done, applied

vars == <<done, applied>>
TypeOK == done \subseteq [kind : {"purge"}, id : [gen : {1}]] /\ applied \in Nat
Init == done = {} /\ applied = 0
Next == /\ applied < 5
        /\ [kind |-> "purge", id |-> [generation |-> 1]] \notin done
        /\ done' = done \cup {[kind |-> "purge", id |-> [gen |-> 1]]}
        /\ applied' = applied + 1
Spec == Init /\ [][Next]_vars
Inv == TypeOK /\ applied <= 1 /\ (applied = 1 => [kind |-> "purge", id |-> [gen |-> 1]] \in done)
Safe == applied <= 1
THEOREM Spec => []Safe
====
